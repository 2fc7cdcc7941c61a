holdfast_module(relay
  SOURCES messages.cc link_server.cc
  DEPS auth base codec core engine rights
  LIBS fmt::fmt
  TESTS link_server_test.cc)
