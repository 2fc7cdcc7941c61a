# Alert rules for holdfast-orders. docs/operating/alerts.md explains each alert and what to do.
# `severity: page` needs attention now, and `ticket` within the day.
groups:
  - name: holdfast-orders
    rules:
      - alert: OrdersStoreDown
        expr: holdfast_orders_store_up == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The order service cannot reach its store."
          description: >-
            Its log says why.
            See docs/operating/alerts.md#ordersstoredown

      - alert: OrdersStoreRejects
        expr: sum without (cause, answer) (increase(holdfast_orders_store_answers_total{answer="rejected"}[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "The store is rejecting requests of the order service."
          description: >-
            Check its credentials, its permissions and the tables.
            See docs/operating/alerts.md#ordersstorerejects

      - alert: OrdersStayOpen
        expr: holdfast_orders_oldest_open_seconds > 120
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "An operation has been open for more than two minutes."
          description: >-
            Run holdfast-orders list operations.
            See docs/operating/alerts.md#ordersstayopen

      - alert: OrdersNeedPeople
        expr: holdfast_orders_attention + holdfast_orders_refused_events > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "An operation, reservation or event needs manual review."
          description: >-
            Run holdfast-orders list.
            See docs/operating/alerts.md#ordersneedpeople

      # Remove this rule if you do not consume the events.
      - alert: OrdersOutboxLags
        expr: holdfast_orders_outbox_lag_seconds > 300
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "An event has been waiting for delivery for more than five minutes."
          description: >-
            Run holdfast-orders list events.
            See docs/operating/alerts.md#ordersoutboxlags

      - alert: OrdersDestinationInactive
        expr: max without (instance) (holdfast_orders_destination_active) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No instance sends events to one of the destinations."
          description: >-
            Run holdfast-orders list destinations.
            See docs/operating/alerts.md#ordersdestinationinactive

      - alert: OrdersDrift
        expr: holdfast_orders_drift_units > 0
        labels: {severity: page}
        annotations:
          summary: "The stock does not match the ledger."
          description: >-
            Run holdfast-orders check.
            See docs/operating/alerts.md#ordersdrift

      - alert: OrdersExpiryPaused
        expr: holdfast_orders_expiry_paused == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Reservations do not expire, because the store was restored or promoted."
          description: >-
            Confirm the paid reservations, and run holdfast-orders resume-expiry.
            See docs/operating/alerts.md#ordersexpirypaused

      - alert: OrdersTokenMismatch
        expr: sum without (of) (increase(holdfast_orders_mismatches_total{of="token"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The store received the same request token with different contents."
          description: >-
            Something is modifying requests on their way to the store.
            See docs/operating/alerts.md#orderstokenmismatch
