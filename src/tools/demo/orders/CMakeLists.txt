holdfast_module(demo_orders
  SOURCES demo_crowd.cc demo_plot.cc stage.cc
  DEPS cmdline load orders orders_server plot process
  LIBS fmt::fmt)
