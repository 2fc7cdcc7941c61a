holdfast_module(process
  SOURCES child_process.cc free_port.cc heartbeat.cc local_server.cc program_path.cc
  DEPS base net
  LIBS fmt::fmt
  TESTS free_port_test.cc)
