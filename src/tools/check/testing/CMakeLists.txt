holdfast_module(check_testing
  SOURCES checked_machine.cc
  DEPS check core)
