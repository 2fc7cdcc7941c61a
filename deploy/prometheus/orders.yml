# Alert rules for holdfast-orders; its metrics are in docs/operating/orders.md.
# `severity: page` wants somebody now, `ticket` today.
groups:
  - name: holdfast-orders
    rules:
      - alert: OrdersStoreDown
        expr: holdfast_orders_store_up == 0
        for: 2m
        labels: {severity: page}
        annotations: {summary: "The store does not answer; the log says why."}

      - alert: OrdersStoreRejects
        expr: sum without (cause, answer) (increase(holdfast_orders_store_answers_total{answer="rejected"}[5m])) > 0
        labels: {severity: page}
        annotations: {summary: "The store rejects requests: credentials, rights, or a missing table."}

      - alert: OrdersStayOpen
        expr: holdfast_orders_oldest_open_seconds > 120
        for: 1m
        labels: {severity: page}
        annotations: {summary: "An operation does not end: holdfast-orders list operations"}

      - alert: OrdersNeedPeople
        expr: holdfast_orders_attention + holdfast_orders_refused_events > 0
        for: 2m
        labels: {severity: ticket}
        annotations: {summary: "Something waits for a decision: holdfast-orders list"}

      # Leave it out where nobody wants the events.
      - alert: OrdersOutboxLags
        expr: holdfast_orders_outbox_lag_seconds > 300
        for: 1m
        labels: {severity: ticket}
        annotations: {summary: "Events do not go out: holdfast-orders list events"}

      - alert: OrdersDrift
        expr: holdfast_orders_drift_units > 0
        labels: {severity: page}
        annotations: {summary: "Stock and ledger differ: holdfast-orders check"}

      - alert: OrdersTokenMismatch
        expr: sum without (of) (increase(holdfast_orders_mismatches_total{of="token"}[1h])) > 0
        labels: {severity: ticket}
        annotations: {summary: "A token came with other bytes: something changes requests on their way."}
