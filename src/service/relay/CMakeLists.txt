holdfast_module(relay
  SOURCES messages.cc service_end.cc
  DEPS auth base codec core engine rights
  LIBS fmt::fmt
  TESTS service_end_test.cc)
