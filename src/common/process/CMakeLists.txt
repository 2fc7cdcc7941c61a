holdfast_module(process
  SOURCES free_port.cc local_server.cc program_path.cc
  DEPS base net
  LIBS fmt::fmt
  TESTS free_port_test.cc)
