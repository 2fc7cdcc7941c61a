holdfast_module(demo
  SOURCES demo_report.cc demo_runner.cc fault_proxy.cc fixture.cc holdfast_server.cc
  DEPS base cmdline connect exec net process
  LIBS fmt::fmt
  TESTS fault_proxy_test.cc fixture_test.cc)
