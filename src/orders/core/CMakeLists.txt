# The protocol of docs/ORDERS.md, without I/O. Its scenarios are in orders_sim.
holdfast_module(orders
  SOURCES audit_log.cc consistency.cc consistency_entries.cc consistency_stock.cc store_outcome.cc retry_context.cc item_queues.cc json.cc
          mirror.cc operation_runner.cc outbox.cc planner.cc reconciler.cc records.cc stock.cc backlog.cc open_index.cc
  DEPS base json values
  LIBS absl::time fmt::fmt)
