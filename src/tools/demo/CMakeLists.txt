holdfast_module(demo
  SOURCES demo_report.cc demo_run.cc lossy_proxy.cc wan.cc
  DEPS base cmdline connect exec net process
  LIBS fmt::fmt)
