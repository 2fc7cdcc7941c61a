holdfast_module(membership
  SOURCES etcd_command.cc machines.cc observation.cc startup.cc upkeep.cc
  DEPS base
  LIBS absl::strings fmt::fmt
  TESTS machines_test.cc simulation_test.cc upkeep_test.cc
  TEST_LIBS GTest::gmock)
