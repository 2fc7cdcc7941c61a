# The protocol of docs/ORDERS.md, without I/O. Its scenarios are in orders_sim.
holdfast_module(orders
  SOURCES audit.cc books.cc books_cross_check.cc books_recount.cc conclusion.cc errand.cc item_queues.cc json.cc
          mirror.cc operations.cc outbox.cc plan.cc reconciler.cc records.cc stock.cc survey.cc sweep.cc
  DEPS base json json_reader values
  LIBS absl::time fmt::fmt
  TESTS json_test.cc)
