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
      summary: List the orders of a customer, newest first
      parameters:
        - {name: customer, in: query, required: true, schema: {$ref: "#/components/schemas/Name"}}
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
      summary: Cancel a SOLD order, restock its units and reverse its postings
      parameters: *keyed
      requestBody: &note {content: {application/json: {schema: {$ref: "#/components/schemas/OnlyNote"}}}}
      responses: &changed
        "200": {$ref: "#/components/responses/Committed"}
        "202": {$ref: "#/components/responses/Open"}
        "409": {$ref: "#/components/responses/Running"}
        "422": {$ref: "#/components/responses/Refused"}
        "504": {$ref: "#/components/responses/Unknown"}
        default: *problem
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
    post: {operationId: confirm, summary: Confirm a HELD order, parameters: *keyed, requestBody: *note, responses: *changed}
  /v1/reservations/{id}/release:
    parameters: *id
    post: {operationId: release, summary: Release a HELD order, parameters: *keyed, requestBody: *note, responses: *changed}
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
      summary: List the entries of an order in sequence, or one unordered page of the ledger
      parameters:
        - {name: order, in: query, schema: {$ref: "#/components/schemas/Id"}}
        - {name: item, in: query, description: Omits the entries of other items from the page, schema: {$ref: "#/components/schemas/Name"}}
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
          description: The event was applied, now or earlier. If its predecessor is missing, the response is 409 TOO_EARLY
          content:
            application/json:
              schema:
                type: object
                required: [event, result]
                properties: {event: {type: string}, result: {type: string, enum: [applied, repeated]}}
        default: *problem
  /v1/events/{id}/resend:
    parameters: *id
    post:
      operationId: resend
      summary: Send the refused events of an order again (administrators only)
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [reason], properties: {reason: {$ref: "#/components/schemas/Note"}}}}}
      responses:
        "200":
          description: The number of events that will be sent again
          content: {application/json: {schema: {type: object, required: [resent], properties: {resent: {type: integer}}}}}
        default: *problem
  /v1/lists/{list}:
    parameters:
      - {name: list, in: path, required: true, schema: {type: string, enum: [attention, operations, events, reservations]}}
    get:
      operationId: listOpen
      summary: List unfinished work, or work that needs manual review (readers and administrators only)
      parameters: [$ref: "#/components/parameters/Limit"]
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
      summary: Get the counts and ages of pending operations and unsent events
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
    Traceparent: {name: traceparent, in: header, description: Stored with the operation and logged, schema: {type: string}}
    Id: {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/Id"}}
    Sku: {name: sku, in: path, required: true, schema: {$ref: "#/components/schemas/Name"}}
    Limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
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
    Kind: {type: string, enum: [buy, reserve, confirm, release, expire, cancel, receive, adjust, gather]}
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
      type: object
      additionalProperties: false
      required: [customer, currency, lines]
      properties:
        customer: {$ref: "#/components/schemas/Name"}
        currency: {$ref: "#/components/schemas/Currency"}
        lines: {$ref: "#/components/schemas/NewLines"}
        note: {$ref: "#/components/schemas/Note"}
    NewReservation:
      type: object
      additionalProperties: false
      required: [customer, currency, lines]
      properties:
        customer: {$ref: "#/components/schemas/Name"}
        currency: {$ref: "#/components/schemas/Currency"}
        lines: {$ref: "#/components/schemas/NewLines"}
        hold_seconds: {type: integer, minimum: 1, maximum: 2592000}
        note: {$ref: "#/components/schemas/Note"}
    Receipt:
      type: object
      additionalProperties: false
      required: [quantity]
      properties:
        quantity: {$ref: "#/components/schemas/Quantity"}
        currency: {$ref: "#/components/schemas/Currency"}
        shards: {type: integer, minimum: 1, maximum: 64}
        note: {$ref: "#/components/schemas/Note"}
    Adjustment:
      type: object
      additionalProperties: false
      required: [quantity]
      properties:
        quantity: {type: integer, minimum: -1000000000, maximum: 1000000000, not: {const: 0}}
        note: {$ref: "#/components/schemas/Note"}
    OnlyNote: {type: object, additionalProperties: false, properties: {note: {$ref: "#/components/schemas/Note"}}}
    Order:
      type: object
      required: [id, state, seq, customer, currency, total, lines, created]
      properties:
        id: {$ref: "#/components/schemas/Id"}
        state: {type: string, enum: [HELD, SOLD, BACK]}
        seq: {type: integer, description: The sequence number of the order's last event}
        customer: {type: string}
        currency: {type: string}
        total: {$ref: "#/components/schemas/Amount"}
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
              shards:
                type: array
                items: {type: object, required: [shard, quantity], properties: {shard: {type: integer}, quantity: {type: integer}}}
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
        order: {$ref: "#/components/schemas/Order"}
        item:
          description: Present if the operation created the item or added shards
          type: object
          required: [name, shards]
          properties: {name: {type: string}, shards: {type: integer}, currency: {type: string}}
        postings:
          description: Amounts in the currency of the order, which sum to zero
          type: array
          items:
            type: object
            required: [account, amount]
            properties: {account: {type: string, enum: [receivable, sales]}, amount: {type: integer, format: int64}}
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
        id: {type: string, description: Has the form aggregateid/seq}
        aggregatetype: {type: string, enum: [order, stock]}
        aggregateid: {$ref: "#/components/schemas/Id"}
        type: {$ref: "#/components/schemas/Kind"}
        seq: {type: integer}
        region: {type: string}
        schema_version: {type: integer}
        payload: {$ref: "#/components/schemas/Entry"}
    Request:
      description: The request body, with `kind` and the `item` or `order` from the path added
      type: object
      additionalProperties: true
    Failure:
      type: object
      required: [reason, detail]
      properties:
        reason: {type: string, enum: [OUT_OF_STOCK, WRONG_STATE, EXPIRED, WRONG_CURRENCY, TOO_LATE, GIVEN_UP]}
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
              is: {type: string, enum: [operation, event, reservation]}
              id: {type: string}
              state: {type: string}
              due: {type: string, format: date-time, description: "When the work began or, for a reservation, when it expires"}
              why: {type: string}
              evidence: {type: array, items: {$ref: "#/components/schemas/AuditRow"}}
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
    Status:
      type: object
      required: [role, region, leads, pending, reconciling, attention, oldest_ms, unsent, refused, lag_ms]
      properties:
        role: {type: string, enum: [home, mirror]}
        region: {type: string}
        leads: {type: boolean}
        pending: {type: integer}
        reconciling: {type: integer}
        attention: {type: integer}
        oldest_ms: {type: integer, format: int64}
        unsent: {type: integer}
        refused: {type: integer}
        lag_ms: {type: integer, format: int64}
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
        item: {type: string}
        operation: {$ref: "#/components/schemas/Id"}
        state: {$ref: "#/components/schemas/State"}
