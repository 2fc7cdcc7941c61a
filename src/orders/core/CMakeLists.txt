# The protocol of docs/internals/protocols/orders.md, without I/O. Its scenario tests are in tools/orders_sim.
holdfast_module(orders
  SOURCES audit_log.cc backlog.cc channel.cc commit_chain.cc consistency.cc consistency_entries.cc
          consistency_stock.cc delivery_window.cc demoting_sink.cc destination_registry.cc destinations.cc event.cc
          item_queues.cc item_removal.cc json.cc late_operations.cc ledger_list.cc mirror.cc new_item.cc open_index.cc
          operation_lookup.cc operation_runner.cc order_rules.cc order_service.cc outbox.cc planner.cc poll_schedule.cc
          reconciler.cc records.cc recovery.cc refund_rules.cc relay.cc replay.cc retention.cc retry_context.cc seal.cc
          seal_access.cc source_coverage.cc stock.cc stock_rounds.cc store_client.cc store_outcome.cc unknown_outcome.cc
          writes.cc
  DEPS base json json_reader values
  LIBS absl::time fmt::fmt PkgConfig::zlib
  TESTS delivery_window_test.cc json_test.cc)
