openapi: 3.1.0
info:
  title: holdfast-orders
  version: "1"
  description: >
    Changes an order, its stock and the ledger, and records an event, in one atomic step and exactly once per
    idempotency key. docs/reference/orders-api.md explains the responses and when to retry. Amounts are in minor
    units, and length limits count bytes of UTF-8. Later releases may add members to responses.
servers: [{url: "http://127.0.0.1:7450"}]
security: [{token: []}, {certificate: []}, {}]
paths:
  /v1/orders:
    post:
      operationId: buy
      summary: Create an order in the state SOLD
      parameters: &keyed [$ref: "#/components/parameters/Key", $ref: "#/components/parameters/Traceparent"]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewOrder"}}}}
      responses: &made
        "201": {$ref: "#/components/responses/Committed"}
        "202": {$ref: "#/components/responses/Open"}
        "409": {$ref: "#/components/responses/Running"}
        "422": {$ref: "#/components/responses/Refused"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: &problem {$ref: "#/components/responses/Problem"}
    get:
      operationId: listOrders
      summary: List orders by the time of their creation
      parameters:
        - {name: customer, in: query, description: Cannot be combined with item, schema: {$ref: "#/components/schemas/Name"}}
        - {name: item, in: query, description: Selects the orders that have or had this item, schema: {$ref: "#/components/schemas/Name"}}
        - $ref: "#/components/parameters/Since"
        - $ref: "#/components/parameters/Until"
        - {name: sort, in: query, schema: {type: string, enum: [newest, oldest], default: newest}}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Page"
      responses:
        "200": {description: One page of results, content: {application/json: {schema: {$ref: "#/components/schemas/Orders"}}}}
        default: *problem
  /v1/orders/{id}:
    parameters: &id [$ref: "#/components/parameters/Id"]
    get:
      operationId: getOrder
      summary: Get the current state of an order
      responses: &order
        "200": {description: The order, content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}}
        default: *problem
  /v1/orders/{id}/cancel:
    parameters: *id
    post:
      operationId: cancel
      summary: Cancel all or part of a SOLD order, restock the units and reverse the postings
      parameters: *keyed
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/Cancellation"}}}}
      responses: &changed
        "200": {$ref: "#/components/responses/Committed"}
        "202": {$ref: "#/components/responses/Open"}
        "409": {$ref: "#/components/responses/Running"}
        "422": {$ref: "#/components/responses/Refused"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: *problem
  /v1/orders/{id}/returns:
    parameters: *id
    post:
      operationId: returnGoods
      summary: Take back all or part of a SOLD order, with or without restocking, and reverse the postings
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Return"}}}}
      responses: *changed
  /v1/orders/{id}/refunds:
    parameters: *id
    post:
      operationId: refund
      summary: Refund an amount without taking goods back
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Refund"}}}}
      responses: *changed
  /v1/reservations:
    post:
      operationId: reserve
      summary: Reserve stock by creating an order that is HELD until it expires
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewReservation"}}}}
      responses: *made
  /v1/reservations/{id}:
    parameters: *id
    get: {operationId: getReservation, summary: Get a reservation as an order, responses: *order}
  /v1/reservations/{id}/confirm:
    parameters: *id
    post:
      operationId: confirm
      summary: Sell all or part of a HELD order, and release the rest
      parameters: *keyed
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/Confirmation"}}}}
      responses: *changed
  /v1/reservations/{id}/release:
    parameters: *id
    post:
      operationId: release
      summary: Release a HELD order
      parameters: *keyed
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/Release"}}}}
      responses: *changed
  /v1/reservations/{id}/extend:
    parameters: *id
    post:
      operationId: extend
      summary: Keep a HELD order for at least hold_seconds from now
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Extension"}}}}
      responses: *changed
  /v1/reservations/{id}/change:
    parameters: *id
    post:
      operationId: change
      summary: Replace the lines, charges, reference or metadata of a HELD order
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Change"}}}}
      responses: *changed
  /v1/items:
    get:
      operationId: listItems
      summary: List the stock of all items, unordered (`limit` counts shards)
      parameters: [$ref: "#/components/parameters/Limit", $ref: "#/components/parameters/Page"]
      responses:
        "200": {description: One page of results, content: {application/json: {schema: {$ref: "#/components/schemas/Stocks"}}}}
        default: *problem
  /v1/items/{sku}:
    parameters: &sku [$ref: "#/components/parameters/Sku"]
    get:
      operationId: getItem
      summary: Get the stock of an item
      responses:
        "200": {description: The stock in total and by shard, content: {application/json: {schema: {$ref: "#/components/schemas/Stock"}}}}
        default: *problem
  /v1/items/{sku}/receipts:
    parameters: *sku
    post:
      operationId: receive
      summary: Add received units, and create the item if it is new
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Receipt"}}}}
      responses: *made
  /v1/items/{sku}/adjustments:
    parameters: *sku
    post:
      operationId: adjust
      summary: Add units, or write off available units
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Adjustment"}}}}
      responses: *made
  /v1/items/{sku}/counts:
    parameters: *sku
    post:
      operationId: count
      summary: Set the units on hand to a counted value, and create the item if it is new
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Count"}}}}
      responses: *made
  /v1/items/{sku}/remove:
    parameters: *sku
    post:
      operationId: removeItem
      summary: Remove an item that was never ordered or reserved, and write off its units
      parameters: *keyed
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/Release"}}}}
      responses: *changed
  /v1/operations:
    get:
      operationId: findOperation
      summary: Find an operation by idempotency key (after a 404, its request may still be in flight)
      parameters:
        - {name: idempotency_key, in: query, required: true, schema: {type: string}}
        - {name: principal, in: query, description: The owner of the key. Only readers and administrators may name another, schema: {type: string}}
      responses: &operation
        "200": {description: The operation, content: {application/json: {schema: {$ref: "#/components/schemas/Operation"}}}}
        default: *problem
  /v1/operations/{id}:
    parameters: *id
    get: {operationId: getOperation, summary: Get an operation with its history and audit rows, responses: *operation}
  /v1/operations/{id}/resolve:
    parameters: *id
    post:
      operationId: resolve
      summary: Resume or fail an operation, unless it has already finished (administrators only)
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [action, reason]
              properties: {action: {type: string, enum: [go_on, fail]}, reason: {$ref: "#/components/schemas/Note"}}
      responses: *operation
  /v1/ledger:
    get:
      operationId: listEntries
      summary: List ledger entries by order, by item or by time, or scan them unordered if none of these is given
      parameters:
        - {name: order, in: query, description: "Returns all entries of the order at once. Cannot be combined with since, until or sort", schema: {$ref: "#/components/schemas/Id"}}
        - {name: item, in: query, description: Selects the entries that change the stock of this item, schema: {$ref: "#/components/schemas/Name"}}
        - $ref: "#/components/parameters/Since"
        - $ref: "#/components/parameters/Until"
        - {name: sort, in: query, description: "The default with item, since or until is oldest", schema: {type: string, enum: [newest, oldest]}}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Page"
      responses:
        "200": {description: One page of results, content: {application/json: {schema: {$ref: "#/components/schemas/Entries"}}}}
        default: *problem
  /v1/ledger/{id}:
    parameters: *id
    get:
      operationId: getEntry
      summary: Get the ledger entry of an operation
      responses:
        "200": {description: The entry, content: {application/json: {schema: {$ref: "#/components/schemas/Entry"}}}}
        default: *problem
  /v1/events:
    post:
      operationId: applyEvent
      summary: Apply an event to a mirror (the webhook that `holdfast-orders follow` serves)
      requestBody: &event {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Event"}}}}
      responses:
        "200":
          description: The event was applied, now or earlier, or an event of a later epoch has replaced it
          content:
            application/json:
              schema:
                type: object
                required: [event, result]
                properties: {event: {type: string}, result: {type: string, enum: [applied, repeated, superseded]}}
        "409":
          description: An earlier event of the order is missing (TOO_EARLY)
          content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
        "410":
          description: The mirror has become the home (MIRROR_PROMOTED). `epoch` is that of its promotion
          content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
        default: *problem
  /v1/events/{id}/resend:
    parameters: *id
    post:
      operationId: resend
      summary: Send the refused events of an order again (administrators only)
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [reason]
              properties:
                destination: {type: string, description: Send only to this destination}
                reason: {$ref: "#/components/schemas/Note"}
      responses:
        "200":
          description: The number of events that will be sent again
          content: {application/json: {schema: {type: object, required: [resent], properties: {resent: {type: integer}}}}}
        default: *problem
  /v1/events/replay:
    post:
      operationId: replay
      summary: Send the events of a range of time again, up to 500 in one request (administrators only)
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [reason]
              properties:
                since: {$ref: "#/components/schemas/TimeBound"}
                until: {$ref: "#/components/schemas/TimeBound"}
                page: {type: string, description: The next_page of the previous response}
                destination: {type: string, description: Send only to this destination}
                reason: {$ref: "#/components/schemas/Note"}
      responses:
        "200":
          description: The number of events that will be sent again. Repeat the request while there is a next_page
          content:
            application/json:
              schema: {type: object, required: [replayed], properties: {replayed: {type: integer}, next_page: {type: string}}}
        default: *problem
  /v1/destinations/{destination}/resume:
    parameters: &destination
      - {name: destination, in: path, required: true, schema: {type: string}}
    post:
      operationId: resumeDestination
      summary: Send events again to a destination that has responded with 410 (administrators only)
      requestBody: &reason
        required: true
        content: {application/json: {schema: {type: object, required: [reason], properties: {reason: {$ref: "#/components/schemas/Note"}}}}}
      responses:
        "200":
          description: The destination is not stopped
          content: {application/json: {schema: {type: object, required: [destination], properties: {destination: {type: string}}}}}
        default: *problem
  /v1/destinations/{destination}/drop:
    parameters: *destination
    post:
      operationId: dropDestination
      summary: Discard a destination that is no longer configured, with its backlog (administrators only)
      requestBody: *reason
      responses:
        "200":
          description: The number of events that the destination will not get
          content:
            application/json:
              schema: {type: object, required: [destination, dropped], properties: {destination: {type: string}, dropped: {type: integer}}}
        default: *problem
  /v1/backup:
    post:
      operationId: backUp
      summary: Write a consistent copy of the embedded store into a new folder (administrators only)
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [folder]
              properties: {folder: {type: string, maxLength: 256, pattern: "^/", description: An absolute path on the service's host}}
      responses:
        "200":
          description: The copy is complete
          content: {application/json: {schema: {type: object, required: [folder], properties: {folder: {type: string}}}}}
        default: *problem
  /v1/expiry/resume:
    post:
      operationId: resumeExpiry
      summary: Let reservations expire again after a restore or a promotion (administrators only)
      requestBody: *reason
      responses: &store
        "200": {description: The state of the store afterwards, content: {application/json: {schema: {$ref: "#/components/schemas/StoreState"}}}}
        default: *problem
  /v1/demote:
    post:
      operationId: demote
      summary: Stop a home from taking orders, because its mirror replaces it (administrators only)
      requestBody: *reason
      responses: *store
  /v1/lists/{list}:
    parameters:
      - {name: list, in: path, required: true, schema: {type: string, enum: [attention, operations, restored, events, reservations]}}
    get:
      operationId: listOpen
      summary: List unfinished work, or work that needs manual review (readers and administrators only)
      parameters:
        - $ref: "#/components/parameters/Limit"
        - {name: destination, in: query, schema: {type: string}, description: List only the events that this destination lacks}
      responses:
        "200": {description: The rows from oldest to newest, content: {application/json: {schema: {$ref: "#/components/schemas/OpenList"}}}}
        default: *problem
  /v1/reconcile:
    post:
      operationId: reconcile
      summary: Run one pass of the reconciler (administrators only)
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, properties: {limit: {type: integer, minimum: 1, maximum: 1000}, dry_run: {type: boolean}}}
      responses:
        "200": {description: The decisions of the pass, content: {application/json: {schema: {$ref: "#/components/schemas/Pass"}}}}
        default: *problem
  /v1/books:
    get:
      operationId: checkBooks
      summary: Read all tables and check their consistency (administrators only)
      responses:
        "200": {description: The result of the consistency check, content: {application/json: {schema: {$ref: "#/components/schemas/Books"}}}}
        default: *problem
  /v1/status:
    get:
      operationId: getStatus
      summary: Get the role and epoch of the store, and the counts and ages of pending operations and unsent events
      responses:
        "200": {description: The status. Counts stop at about 1000, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: *problem
  /metrics:
    get:
      operationId: getMetrics
      summary: Get the metrics in the Prometheus text format
      responses: {"200": {description: Metrics, content: {text/plain: {}}}, default: *problem}
  /healthz:
    get:
      operationId: getHealth
      summary: Check that the process responds
      security: []
      responses: {"200": {description: The process is healthy, content: {text/plain: {}}}, default: *problem}
  /readyz:
    get:
      operationId: getReadiness
      summary: Check that the process accepts requests
      security: []
      responses: {"200": {description: The process is ready, content: {text/plain: {}}}, default: *problem}
  /:
    get:
      operationId: getPage
      summary: Get the metrics as a web page
      responses: {"200": {description: The page, content: {text/html: {}}}, default: *problem}
webhooks:
  event:
    post:
      operationId: event
      summary: Receive an event at the URL of --events, at least once, with its ID as the Idempotency-Key
      description: docs/guides/webhooks.md describes the signature headers and the retries.
      requestBody: *event
      responses:
        2XX: {description: The event is marked as sent}
        "422": {description: "The event is listed for manual review and retried once a minute, as after 400 and 413"}
        default: {description: The event is retried}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
    certificate: {type: mutualTLS}
  parameters:
    Key: {name: Idempotency-Key, in: header, required: true, schema: {type: string, minLength: 1, maxLength: 255}}
    Traceparent: {name: traceparent, in: header, description: "Stored with the operation, logged, and sent with its event", schema: {type: string}}
    Id: {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/Id"}}
    Sku: {name: sku, in: path, required: true, schema: {$ref: "#/components/schemas/Name"}}
    Limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
    Since: {name: since, in: query, description: The start of the range (inclusive), schema: {$ref: "#/components/schemas/TimeBound"}}
    Until: {name: until, in: query, description: The end of the range (exclusive), schema: {$ref: "#/components/schemas/TimeBound"}}
    Page: {name: page, in: query, description: The next_page of the previous response, schema: {type: string}}
  responses:
    Problem:
      description: An error, as a problem document
      content: &document {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Committed:
      description: The operation was COMMITTED, by this request or an earlier one with the same key
      headers: {Location: {schema: {type: string}}, Idempotent-Replayed: {schema: {type: boolean}}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Entry"}}}
    Open:
      description: The operation is stored, and the service will finish it by itself
      headers: &later {Location: {required: true, schema: {type: string}}, Retry-After: {required: true, schema: {type: integer}}}
      content:
        application/json:
          schema:
            type: object
            required: [state, operation, kind]
            properties:
              state: {type: string, enum: [PENDING, RECONCILING]}
              operation: {$ref: "#/components/schemas/Id"}
              kind: {$ref: "#/components/schemas/Kind"}
    Running: {description: The first request with this key has not finished, headers: *later, content: *document}
    Refused:
      description: The operation has FAILED, or the key was used for a different request (KEY_REUSED)
      headers: {Idempotent-Replayed: {schema: {type: boolean}}}
      content: *document
    Unknown:
      description: The operation may or may not take effect. Retry with the same key
      headers: {Retry-After: {required: true, schema: {type: integer}}}
      content: *document
  schemas:
    Id: {type: string, pattern: "^[0-9a-f]{48}$"}
    Name: {type: string, minLength: 1, maxLength: 128}
    Note: {type: string, maxLength: 256}
    Currency: {type: string, pattern: "^[A-Za-z]{3}$"}
    Quantity: {type: integer, minimum: 1, maximum: 1000000000}
    Amount: {type: integer, format: int64, minimum: 0, maximum: 9007199254740991}
    Kind: {type: string, enum: [buy, reserve, confirm, release, expire, cancel, receive, adjust, gather, count, extend, change, return, refund, remove]}
    ShareDiscount:
      description: Whether a refund of lines also reverses their share of the discounts. It applies if the order or the refund says true, and false never turns it off
      type: boolean
    RestockingFee: {type: integer, format: int64, minimum: 0, maximum: 9007199254740991, description: The amount to keep from the refund}
    HoldSeconds: {type: integer, minimum: 1, maximum: 2592000}
    Shards: {type: integer, minimum: 1, maximum: 64}
    TimeBound: {type: string, description: "A time in RFC 3339, or a date, which stands for its midnight in UTC"}
    Epoch: {type: integer, format: int64, description: "Grows with each restore or promotion of the store. It is 0 or absent before the first"}
    Reference: {type: string, maxLength: 256, description: "The caller's own identifier, which need not be unique"}
    Metadata:
      description: The caller's own keys and values
      type: object
      maxProperties: 20
      propertyNames: {minLength: 1, maxLength: 40}
      additionalProperties: {type: string, maxLength: 256}
    ChargeType: {type: string, enum: [shipping, tax, discount, fee]}
    NewCharges:
      description: Lines without stock. Each combination of type and name may occur once
      type: array
      maxItems: 16
      items:
        type: object
        additionalProperties: false
        required: [type, amount]
        properties:
          type: {$ref: "#/components/schemas/ChargeType"}
          name: {$ref: "#/components/schemas/Name"}
          amount:
            description: Only a discount may be negative. It reduces the total with either sign
            type: integer
            format: int64
            minimum: -9007199254740991
            maximum: 9007199254740991
    LineParts:
      description: Units of the order's lines. The unit_price is needed only if the order has the item at several prices
      type: array
      minItems: 1
      maxItems: 64
      items:
        type: object
        additionalProperties: false
        required: [item, quantity]
        properties:
          item: {$ref: "#/components/schemas/Name"}
          quantity: {$ref: "#/components/schemas/Quantity"}
          unit_price: {$ref: "#/components/schemas/Amount"}
    State: {type: string, enum: [PENDING, RECONCILING, COMMITTED, FAILED]}
    NewLines:
      type: array
      minItems: 1
      maxItems: 64
      items:
        type: object
        additionalProperties: false
        required: [item, quantity, unit_price]
        properties:
          item: {$ref: "#/components/schemas/Name"}
          quantity: {$ref: "#/components/schemas/Quantity"}
          unit_price: {$ref: "#/components/schemas/Amount"}
          currency: {$ref: "#/components/schemas/Currency"}
    NewOrder:
      description: An order without a customer is a guest order
      type: object
      additionalProperties: false
      required: [currency, lines]
      properties:
        customer: {$ref: "#/components/schemas/Name"}
        currency: {$ref: "#/components/schemas/Currency"}
        lines: {$ref: "#/components/schemas/NewLines"}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    NewReservation:
      type: object
      additionalProperties: false
      required: [currency, lines]
      properties:
        customer: {$ref: "#/components/schemas/Name"}
        currency: {$ref: "#/components/schemas/Currency"}
        lines: {$ref: "#/components/schemas/NewLines"}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        hold_seconds: {$ref: "#/components/schemas/HoldSeconds"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Confirmation:
      description: "`lines` are the units to sell, by default all. `charges` replace those of the reservation"
      type: object
      additionalProperties: false
      properties:
        lines: {$ref: "#/components/schemas/LineParts"}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Release:
      type: object
      additionalProperties: false
      properties:
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Extension:
      type: object
      additionalProperties: false
      required: [hold_seconds]
      properties:
        hold_seconds: {$ref: "#/components/schemas/HoldSeconds"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Change:
      description: Each member that is given replaces that of the order, and hold_seconds extends it. A note alone is refused
      type: object
      additionalProperties: false
      properties:
        lines:
          type: array
          minItems: 1
          maxItems: 64
          items:
            type: object
            additionalProperties: false
            required: [item, quantity, unit_price]
            properties:
              item: {$ref: "#/components/schemas/Name"}
              quantity: {$ref: "#/components/schemas/Quantity"}
              unit_price: {$ref: "#/components/schemas/Amount"}
              currency: {type: string, description: Must be that of the order}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        hold_seconds: {$ref: "#/components/schemas/HoldSeconds"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Cancellation:
      description: "`lines` and `charges` are the units and amounts to refund. Without both, all that is left is refunded"
      type: object
      additionalProperties: false
      properties:
        lines: {$ref: "#/components/schemas/LineParts"}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        restocking_fee: {$ref: "#/components/schemas/RestockingFee"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Return:
      description: "`lines` and `charges` are as in a cancellation"
      type: object
      additionalProperties: false
      required: [restock]
      properties:
        lines: {$ref: "#/components/schemas/LineParts"}
        charges: {$ref: "#/components/schemas/NewCharges"}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        restocking_fee: {$ref: "#/components/schemas/RestockingFee"}
        restock: {type: boolean, description: Whether the units can be sold again. Otherwise they are written off}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Refund:
      type: object
      additionalProperties: false
      required: [amount]
      properties:
        amount: {type: integer, format: int64, minimum: 1, maximum: 9007199254740991, description: At most the order's total less its refunds}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Receipt:
      type: object
      additionalProperties: false
      required: [quantity]
      properties:
        quantity: {$ref: "#/components/schemas/Quantity"}
        currency: {$ref: "#/components/schemas/Currency"}
        shards: {$ref: "#/components/schemas/Shards"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Adjustment:
      type: object
      additionalProperties: false
      required: [quantity]
      properties:
        quantity: {type: integer, minimum: -1000000000, maximum: 1000000000, not: {const: 0}}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Count:
      description: A currency replaces that of the item
      type: object
      additionalProperties: false
      required: [quantity]
      properties:
        quantity: {type: integer, minimum: 0, maximum: 1000000000, description: "The units on hand, including reserved ones"}
        currency: {$ref: "#/components/schemas/Currency"}
        shards: {$ref: "#/components/schemas/Shards"}
        note: {$ref: "#/components/schemas/Note"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
    Order:
      type: object
      required: [id, state, seq, customer, currency, total, lines, created]
      properties:
        id: {$ref: "#/components/schemas/Id"}
        state: {type: string, enum: [HELD, SOLD, BACK]}
        closed_reason:
          description: Why the order is BACK. Within a ledger entry it is absent, and follows from the entry's kind
          type: string
          enum: [released, expired, refunded]
        seq: {type: integer, description: The sequence number of the order's last event}
        customer: {type: string, description: Empty for a guest}
        currency: {type: string}
        total: {type: integer, format: int64, minimum: 0, description: The sum of lines and charges. Refunds do not reduce it}
        refunded:
          description: The sum of the refunds. If the whole order was refunded in one step, its ledger entry may lack it
          type: integer
          format: int64
        allowance: {type: integer, format: int64, description: "The part of the refunds that was paid without goods, and that no return has used up"}
        restocking_fee: {type: integer, format: int64, description: The sum of the fees that are kept from refunds}
        share_discount: {$ref: "#/components/schemas/ShareDiscount"}
        reference: {$ref: "#/components/schemas/Reference"}
        metadata: {$ref: "#/components/schemas/Metadata"}
        created: {type: string, format: date-time}
        expires: {type: string, format: date-time, description: Present while the order is HELD}
        lines:
          type: array
          items:
            type: object
            required: [item, quantity, unit_price, shards]
            properties:
              item: {type: string}
              quantity: {$ref: "#/components/schemas/Quantity"}
              unit_price: {$ref: "#/components/schemas/Amount"}
              refunded: {type: integer, description: The units that were cancelled or returned}
              shards:
                type: array
                items: {type: object, required: [shard, quantity], properties: {shard: {type: integer}, quantity: {type: integer}}}
        charges:
          type: array
          items:
            type: object
            required: [type, amount]
            properties:
              type: {$ref: "#/components/schemas/ChargeType"}
              name: {type: string}
              amount: {type: integer, format: int64, description: Negative for a discount}
              refunded: {type: integer, format: int64, description: "The part of the amount that was reversed, with the same sign"}
    Orders:
      type: object
      required: [orders]
      properties:
        orders: {type: array, items: {$ref: "#/components/schemas/Order"}}
        damaged: {type: array, description: Keys of records that cannot be read, items: {type: string}}
        next_page: {type: string}
    Units:
      description: The unit counts of an item or a shard, or a change of those counts. An absent count is 0
      type: object
      properties:
        item: {type: string}
        shard: {type: integer}
        received: {type: integer, format: int64}
        available: {type: integer, format: int64}
        reserved: {type: integer, format: int64}
        sold: {type: integer, format: int64}
        returned: {type: integer, format: int64}
    Stock:
      type: object
      required: [item, received, available, reserved, sold, returned, shards]
      properties:
        item: {type: string}
        currency: {type: string}
        received: {type: integer, format: int64}
        available: {type: integer, format: int64}
        reserved: {type: integer, format: int64}
        sold: {type: integer, format: int64}
        returned: {type: integer, format: int64}
        shards: {type: array, items: {$ref: "#/components/schemas/Units"}}
    Stocks:
      type: object
      required: [items]
      properties: {items: {type: array, items: {$ref: "#/components/schemas/Stock"}}, next_page: {type: string}}
    Entry:
      description: A ledger entry, which records all effects of one operation
      type: object
      required: [operation, kind, at, principal, fingerprint, postings, changes]
      properties:
        state: {type: string, enum: [COMMITTED], description: Present only in the response to the operation's own request}
        operation: {$ref: "#/components/schemas/Id"}
        kind: {$ref: "#/components/schemas/Kind"}
        at: {type: string, format: date-time}
        principal: {type: string, description: Empty if the service started the operation itself}
        fingerprint: {type: string}
        note: {type: string}
        reference: {type: string, description: That of a new or changed order is in `order` instead}
        metadata: {$ref: "#/components/schemas/Metadata"}
        epoch: {$ref: "#/components/schemas/Epoch"}
        previous_epoch: {type: integer, format: int64, description: "The epoch of the order's previous entry, unless that is 0"}
        counted: {type: integer, format: int64, description: The units on hand that a count has reported}
        order: {$ref: "#/components/schemas/Order"}
        item:
          description: Present if the operation created the item, added shards, replaced its currency or removed it
          type: object
          required: [name, shards]
          properties:
            name: {type: string}
            shards: {type: integer}
            currency: {type: string}
            revision: {type: integer, description: "The number of new currencies, removals and new creations"}
            removed: {type: boolean}
        postings:
          description: Amounts in the currency of the order, which sum to zero
          type: array
          items:
            type: object
            required: [account, amount]
            properties: {account: {type: string, enum: [receivable, sales, shipping, tax, discount, fee, allowance, restocking_fee]}, amount: {type: integer, format: int64}}
        changes: {type: array, items: {$ref: "#/components/schemas/Units"}}
    Entries:
      type: object
      required: [entries]
      properties:
        entries: {type: array, items: {$ref: "#/components/schemas/Entry"}}
        damaged: {type: array, description: Keys of records that cannot be read, items: {type: string}}
        next_page: {type: string}
    Event:
      type: object
      required: [id, aggregatetype, aggregateid, type, seq, region, schema_version, payload]
      properties:
        id: {type: string, description: "Has the form aggregateid/seq, or aggregateid/seq@epoch after a restore or a promotion"}
        aggregatetype: {type: string, enum: [order, stock]}
        aggregateid: {$ref: "#/components/schemas/Id"}
        type: {$ref: "#/components/schemas/Kind"}
        seq: {type: integer}
        region: {type: string}
        epoch: {$ref: "#/components/schemas/Epoch"}
        schema_version: {type: integer, enum: [1, 2, 3], description: It is 1 unless the event has content that version 1 lacks}
        key_hash: {type: string, pattern: "^[0-9a-f]{32}$", description: The first 32 digits of `aggregateid`. They stay the same if the request is repeated after a restore}
        follows: {type: array, items: {$ref: "#/components/schemas/Id"}, description: "Operations that were committed earlier, by which `recover` finds missing events"}
        payload: {$ref: "#/components/schemas/Entry"}
    Request:
      description: >
        The request body, with `kind` and the `item` or `order` from the path added. The lines of a confirmation, a
        cancellation or a return are in `parts`, and `write_off` is the opposite of `restock`.
      type: object
      additionalProperties: true
    Failure:
      type: object
      required: [reason, detail]
      properties:
        reason:
          type: string
          enum: [OUT_OF_STOCK, WRONG_STATE, EXPIRED, EXCEEDS_ORDER, AMBIGUOUS_LINE, INVALID_TOTAL, TOO_MANY_CHANGES,
                 TOO_MANY_SHARDS, BELOW_RESERVED, TOO_MANY_UNITS, WRONG_CURRENCY, TOO_LATE, GIVEN_UP,
                 ITEM_ORDERED, ITEM_REMOVED, OVERTAKEN]
        detail: {type: string}
        item: {type: string}
    AuditRow:
      description: Either a decision, written before it is carried out, or a report with `state` and `attempts`
      type: object
      required: [at, service, by]
      properties:
        at: {type: string, format: date-time}
        service: {type: string}
        by: {type: string}
        decision: {type: string, enum: [go_on, fail, expire, set_aside, resend]}
        why: {type: string}
        state: {$ref: "#/components/schemas/State"}
        attempts:
          type: array
          items:
            type: object
            required: [at, step, attempt, answer]
            properties:
              at: {type: string, format: date-time}
              step: {type: string}
              attempt: {type: integer}
              answer: {type: string, enum: [done, guard_failed, data_failed, rejected, conflict, throttled, in_progress, unknown]}
              key: {type: string}
              condition: {type: string}
              text: {type: string}
              request_id: {type: string}
    Operation:
      type: object
      required: [operation, state, kind, principal, fingerprint, history]
      properties:
        operation: {$ref: "#/components/schemas/Id"}
        state: {$ref: "#/components/schemas/State"}
        kind: {$ref: "#/components/schemas/Kind"}
        principal: {type: string}
        idempotency_key: {type: string}
        fingerprint: {type: string}
        traceparent: {type: string}
        request: {$ref: "#/components/schemas/Request"}
        result: {$ref: "#/components/schemas/Entry"}
        failure: {$ref: "#/components/schemas/Failure"}
        attention: {type: string, description: Why the operation needs manual review}
        history:
          type: array
          items:
            type: object
            required: [state, at]
            properties: {state: {$ref: "#/components/schemas/State"}, at: {type: string, format: date-time}, by: {type: string}}
        evidence: {type: array, description: The first and last 50 audit rows. Empty if the operation met no problem, items: {$ref: "#/components/schemas/AuditRow"}}
        evidence_error: {type: string, description: Why the evidence could not be read}
    OpenList:
      type: object
      required: [count, more, rows]
      properties:
        count: {type: integer}
        more: {type: boolean}
        rows:
          type: array
          items:
            type: object
            required: [is, id, state, due]
            properties:
              is: {type: string, enum: [operation, event, reservation, destination]}
              id: {type: string}
              state: {type: string}
              due: {type: string, format: date-time, description: "When the work began or, for a reservation, when it expires"}
              why: {type: string}
              destination: {type: string, description: The destination that lacks an event. It is absent if all do}
              attempts: {type: integer, description: The number of failed deliveries of an event}
              error: {type: string, description: Why the last delivery of an event failed}
              evidence: {type: array, items: {$ref: "#/components/schemas/AuditRow"}}
              kind: {$ref: "#/components/schemas/Kind"}
              principal: {type: string, description: "Like kind and idempotency_key, only for a restored operation"}
              total: {type: integer, format: int64, description: "Like currency and reference, only for a reservation"}
              currency: {type: string}
              reference: {type: string}
              idempotency_key: {type: string}
    Pass:
      type: object
      required: [dry_run, count, decisions]
      properties:
        dry_run: {type: boolean}
        count: {type: integer}
        trouble: {type: string, description: Why the pass could not examine everything that it found}
        decisions:
          type: array
          items:
            type: object
            required: [action, id, why]
            properties:
              action: {type: string, enum: [go_on, fail, expire, set_aside]}
              id: {type: string}
              state: {$ref: "#/components/schemas/State"}
              why: {type: string}
    Books:
      type: object
      required: [balanced, pending, committed, failed, entries, events, unsent, orders, drift, busy_shards, items, accounts, flaws]
      properties:
        balanced: {type: boolean}
        pending: {type: integer}
        committed: {type: integer}
        failed: {type: integer}
        entries: {type: integer}
        events: {type: integer}
        unsent: {type: integer}
        orders: {type: integer}
        drift: {type: integer}
        busy_shards: {type: integer, description: "Shards that changed during the check, so that only their bounds were checked"}
        items: {type: array, items: {$ref: "#/components/schemas/Units"}}
        accounts:
          type: array
          items:
            type: object
            required: [account, currency, balance]
            properties: {account: {type: string}, currency: {type: string}, balance: {type: string, pattern: "^-?[0-9]+$"}}
        flaws:
          type: array
          maxItems: 1000
          items:
            type: object
            required: [is, key, detail]
            properties:
              is: {type: string, enum: [missing, doubled, different, damaged, oversold]}
              key: {type: string}
              detail: {type: string}
    StoreState:
      type: object
      required: [epoch, expiry_paused]
      properties:
        role: {type: string, enum: [home, mirror]}
        epoch: {$ref: "#/components/schemas/Epoch"}
        expiry_paused: {type: boolean}
    Status:
      type: object
      required: [role, region, format, lanes, epoch, expiry_paused, leads, pending, reconciling, attention, oldest_ms, unsent, refused, lag_ms]
      properties:
        role: {type: string, enum: [home, mirror]}
        region: {type: string}
        format: {type: integer, description: The format of the tables}
        lanes: {type: integer, description: The number of partitions of the indexes by time and of unfinished work}
        epoch: {$ref: "#/components/schemas/Epoch"}
        expiry_paused: {type: boolean, description: Reservations from before the epoch do not expire until an operator resumes that}
        leads: {type: boolean}
        pending: {type: integer}
        reconciling: {type: integer}
        attention: {type: integer}
        oldest_ms: {type: integer, format: int64}
        unsent: {type: integer}
        refused: {type: integer}
        lag_ms: {type: integer, format: int64}
        destinations:
          type: array
          items:
            type: object
            required: [name, state, unsent, refused, lag_ms]
            properties:
              name: {type: string}
              state: {type: string, enum: [ACTIVE, STOPPED, UNCONFIGURED, UNREGISTERED]}
              unsent: {type: integer}
              refused: {type: integer}
              lag_ms: {type: integer, format: int64}
        restored: {type: integer, description: Operations that a restore has found pending. They count as attention too}
    Problem:
      type: object
      required: [type, title, status, detail, reason]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        reason: {type: string}
        field: {type: string}
        limit: {type: string}
        epoch: {type: string, pattern: "^[0-9]+$", description: Present with the reason MIRROR_PROMOTED}
        item: {type: string}
        operation: {$ref: "#/components/schemas/Id"}
        state: {$ref: "#/components/schemas/State"}
