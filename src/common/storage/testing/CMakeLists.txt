holdfast_module(storage_testing
  SOURCES simulated_file_system.cc
  DEPS base storage
  LIBS fmt::fmt
  TESTS simulated_file_system_test.cc)
