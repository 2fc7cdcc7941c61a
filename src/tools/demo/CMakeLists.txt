holdfast_module(demo
  SOURCES demo_report.cc demo_runner.cc lossy_proxy.cc fault_proxy.cc
  DEPS base cmdline connect exec net process
  LIBS fmt::fmt)
