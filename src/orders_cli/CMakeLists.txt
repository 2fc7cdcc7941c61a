holdfast_module(orders_cli
  SOURCES bench.cc bench_loads.cc compare.cc demo.cc demo_crowd.cc demo_plot.cc desk.cc service_verbs.cc
          stage.cc tool_verbs.cc
  DEPS base command_line fetch load orders orders_api orders_server orders_store plot
  LIBS fmt::fmt PkgConfig::libpq)
holdfast_program(holdfast-orders SOURCES main.cc DEPS orders_cli LIBS absl::synchronization)
