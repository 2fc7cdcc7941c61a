holdfast_module(demo_orders
  SOURCES orders_clients.cc orders_demo.cc orders_fixture.cc orders_plot.cc
  DEPS base cmdline demo orders orders_admin orders_server plot process
  LIBS fmt::fmt)
