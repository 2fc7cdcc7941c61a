holdfast_module(membership
  SOURCES etcd_command.cc machines.cc maintenance.cc observation.cc startup.cc
  DEPS base
  LIBS absl::strings fmt::fmt
  TESTS etcd_command_test.cc machines_test.cc simulation_test.cc maintenance_test.cc
  TEST_LIBS GTest::gmock)
