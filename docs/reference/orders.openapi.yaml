openapi: 3.1.0
info:
  title: holdfast-orders
  version: "1"
  description: >
    Orders, stock, ledger and events that change in one step, once. ORDERS.md explains the answers.
    Amounts are in minor units, and limits of length count bytes of UTF-8. Answers may gain members.
servers: [{url: "http://127.0.0.1:7450"}]
security: [{token: []}, {certificate: []}, {}]
paths:
  /v1/orders:
    post:
      operationId: buy
      summary: Make an order that is SOLD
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
      summary: The orders of a customer, newest first
      parameters:
        - {name: customer, in: query, required: true, schema: {$ref: "#/components/schemas/Name"}}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Page"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/Orders"}}}}
        default: *problem
  /v1/orders/{id}:
    parameters: &id [$ref: "#/components/parameters/Id"]
    get:
      operationId: getOrder
      summary: An order as it is now
      responses: &order
        "200": {description: The order, content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}}
        default: *problem
  /v1/orders/{id}/cancel:
    parameters: *id
    post:
      operationId: cancel
      summary: SOLD to BACK; restocks, and reverses the postings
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
      summary: Make an order that is HELD until it expires
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewReservation"}}}}
      responses: *made
  /v1/reservations/{id}:
    parameters: *id
    get: {operationId: getReservation, summary: The same as its order, responses: *order}
  /v1/reservations/{id}/confirm:
    parameters: *id
    post: {operationId: confirm, summary: HELD to SOLD, parameters: *keyed, requestBody: *note, responses: *changed}
  /v1/reservations/{id}/release:
    parameters: *id
    post: {operationId: release, summary: HELD to BACK, parameters: *keyed, requestBody: *note, responses: *changed}
  /v1/items:
    get:
      operationId: listItems
      summary: The stock of all items, in no order; limit counts shards
      parameters: [$ref: "#/components/parameters/Limit", $ref: "#/components/parameters/Page"]
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/Stocks"}}}}
        default: *problem
  /v1/items/{sku}:
    parameters: &sku [$ref: "#/components/parameters/Sku"]
    get:
      operationId: getItem
      summary: The stock of an item
      responses:
        "200": {description: Summed and by shard, content: {application/json: {schema: {$ref: "#/components/schemas/Stock"}}}}
        default: *problem
  /v1/items/{sku}/receipts:
    parameters: *sku
    post:
      operationId: receive
      summary: Bring units in; the first receipt makes the item
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Receipt"}}}}
      responses: *made
  /v1/items/{sku}/adjustments:
    parameters: *sku
    post:
      operationId: adjust
      summary: Add units, or write available ones off
      parameters: *keyed
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Adjustment"}}}}
      responses: *made
  /v1/operations:
    get:
      operationId: findOperation
      summary: The operation of a key; 404 does not prove that there will be none
      parameters:
        - {name: idempotency_key, in: query, required: true, schema: {type: string}}
        - {name: principal, in: query, description: For readers and administrators, schema: {type: string}}
      responses: &operation
        "200": {description: The operation, content: {application/json: {schema: {$ref: "#/components/schemas/Operation"}}}}
        default: *problem
  /v1/operations/{id}:
    parameters: *id
    get: {operationId: getOperation, summary: An operation with history and evidence, responses: *operation}
  /v1/operations/{id}/resolve:
    parameters: *id
    post:
      operationId: resolve
      summary: An administrator's word; what has ended stays as it is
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
      summary: All entries of an order in their order, or a page of the ledger in none
      parameters:
        - {name: order, in: query, schema: {$ref: "#/components/schemas/Id"}}
        - {name: item, in: query, description: Leaves others out of the page, schema: {$ref: "#/components/schemas/Name"}}
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/Page"
      responses:
        "200": {description: A page, content: {application/json: {schema: {$ref: "#/components/schemas/Entries"}}}}
        default: *problem
  /v1/ledger/{id}:
    parameters: *id
    get:
      operationId: getEntry
      summary: The entry of an operation
      responses:
        "200": {description: The entry, content: {application/json: {schema: {$ref: "#/components/schemas/Entry"}}}}
        default: *problem
  /v1/events:
    post:
      operationId: applyEvent
      summary: The webhook of `follow`
      requestBody: &event {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Event"}}}}
      responses:
        "200":
          description: It is applied, now or before. 409 TOO_EARLY says that an earlier one has to come first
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
      summary: Send the refused events of this order again; for administrators
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [reason], properties: {reason: {$ref: "#/components/schemas/Note"}}}}}
      responses:
        "200":
          description: How many
          content: {application/json: {schema: {type: object, required: [resent], properties: {resent: {type: integer}}}}}
        default: *problem
  /v1/lists/{list}:
    parameters:
      - {name: list, in: path, required: true, schema: {type: string, enum: [attention, operations, events, reservations]}}
    get:
      operationId: listOpen
      summary: What needs manual review, or is open; for readers and administrators
      parameters: [$ref: "#/components/parameters/Limit"]
      responses:
        "200": {description: Oldest first, content: {application/json: {schema: {$ref: "#/components/schemas/OpenList"}}}}
        default: *problem
  /v1/reconcile:
    post:
      operationId: reconcile
      summary: One pass of the reconciler; for administrators
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, properties: {limit: {type: integer, minimum: 1, maximum: 1000}, dry_run: {type: boolean}}}
      responses:
        "200": {description: Its decisions, content: {application/json: {schema: {$ref: "#/components/schemas/Pass"}}}}
        default: *problem
  /v1/books:
    get:
      operationId: checkBooks
      summary: Read all tables and add them up; for administrators
      responses:
        "200": {description: The result of the consistency check, content: {application/json: {schema: {$ref: "#/components/schemas/Books"}}}}
        default: *problem
  /v1/status:
    get:
      operationId: getStatus
      summary: What is open now
      responses:
        "200": {description: Counts end at about 1000, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        default: *problem
  /metrics:
    get:
      operationId: getMetrics
      summary: For Prometheus
      responses: {"200": {description: Metrics, content: {text/plain: {}}}, default: *problem}
  /healthz:
    get:
      operationId: getHealth
      summary: Whether the process answers
      security: []
      responses: {"200": {description: It does, content: {text/plain: {}}}, default: *problem}
  /readyz:
    get:
      operationId: getReadiness
      summary: Whether the process takes requests
      security: []
      responses: {"200": {description: It does, content: {text/plain: {}}}, default: *problem}
  /:
    get:
      operationId: getPage
      summary: The metrics as one page
      responses: {"200": {description: The page, content: {text/html: {}}}, default: *problem}
webhooks:
  event:
    post:
      operationId: event
      summary: What --events gets, at least once, with the id of the event as its Idempotency-Key
      requestBody: *event
      responses:
        2XX: {description: Acknowledged}
        "422": {description: "Refused for good, as with 400 and 413"}
        default: {description: It comes again}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
    certificate: {type: mutualTLS}
  parameters:
    Key: {name: Idempotency-Key, in: header, required: true, schema: {type: string, minLength: 1, maxLength: 255}}
    Traceparent: {name: traceparent, in: header, description: Kept with the operation and logged, schema: {type: string}}
    Id: {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/Id"}}
    Sku: {name: sku, in: path, required: true, schema: {$ref: "#/components/schemas/Name"}}
    Limit: {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
    Page: {name: page, in: query, description: next_page of the answer before, schema: {type: string}}
  responses:
    Problem:
      description: A problem document
      content: &document {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Committed:
      description: COMMITTED, now or before
      headers: {Location: {schema: {type: string}}, Idempotent-Replayed: {schema: {type: boolean}}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Entry"}}}
    Open:
      description: Stored; it will end without the caller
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
    Running: {description: The first request with this key has not ended, headers: *later, content: *document}
    Refused:
      description: The operation has FAILED, or KEY_REUSED
      headers: {Idempotent-Replayed: {schema: {type: boolean}}}
      content: *document
    Unknown:
      description: It may or may not take effect; send it again with the same key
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
        seq: {type: integer, description: The number of its last event}
        customer: {type: string}
        currency: {type: string}
        total: {$ref: "#/components/schemas/Amount"}
        created: {type: string, format: date-time}
        expires: {type: string, format: date-time, description: While it is HELD}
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
      description: Of an item or a shard, or how they change. What is absent is 0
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
      description: All that an operation did
      type: object
      required: [operation, kind, at, principal, fingerprint, postings, changes]
      properties:
        state: {type: string, enum: [COMMITTED], description: Only in the answer to its request}
        operation: {$ref: "#/components/schemas/Id"}
        kind: {$ref: "#/components/schemas/Kind"}
        at: {type: string, format: date-time}
        principal: {type: string, description: Empty if the service began it}
        fingerprint: {type: string}
        note: {type: string}
        order: {$ref: "#/components/schemas/Order"}
        item:
          description: If it is new, or has more shards
          type: object
          required: [name, shards]
          properties: {name: {type: string}, shards: {type: integer}, currency: {type: string}}
        postings:
          description: In the currency of the order; they sum to zero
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
        id: {type: string, description: aggregateid/seq}
        aggregatetype: {type: string, enum: [order, stock]}
        aggregateid: {$ref: "#/components/schemas/Id"}
        type: {$ref: "#/components/schemas/Kind"}
        seq: {type: integer}
        region: {type: string}
        schema_version: {type: integer}
        payload: {$ref: "#/components/schemas/Entry"}
    Request:
      description: Its body, with `kind`, and the `item` or `order` of its path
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
      description: A decision, written before it is carried out; or a report, with `state` and `attempts`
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
        attention: {type: string, description: Why it needs manual review}
        history:
          type: array
          items:
            type: object
            required: [state, at]
            properties: {state: {$ref: "#/components/schemas/State"}, at: {type: string, format: date-time}, by: {type: string}}
        evidence: {type: array, description: The first and last 50 rows; none if all went plainly, items: {$ref: "#/components/schemas/AuditRow"}}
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
              due: {type: string, format: date-time, description: "When it began; of a reservation, when it expires"}
              why: {type: string}
              evidence: {type: array, items: {$ref: "#/components/schemas/AuditRow"}}
    Pass:
      type: object
      required: [dry_run, count, decisions]
      properties:
        dry_run: {type: boolean}
        count: {type: integer}
        trouble: {type: string, description: Why it could not look at all that it found}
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
        busy_shards: {type: integer, description: "Changed meanwhile, so that only bounds were checked"}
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
