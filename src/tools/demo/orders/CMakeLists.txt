holdfast_module(demo_orders
  SOURCES orders_clients.cc orders_plot.cc orders_fixture.cc
  DEPS cmdline load orders orders_server plot process
  LIBS fmt::fmt)
