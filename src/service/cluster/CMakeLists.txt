holdfast_module(membership
  SOURCES etcd_command.cc machines.cc maintenance.cc marker.cc observation.cc startup.cc stop_delay.cc
  DEPS base
  LIBS absl::strings fmt::fmt
  TESTS etcd_command_test.cc machines_test.cc simulation_test.cc maintenance_test.cc marker_test.cc
        stop_delay_test.cc
  TEST_LIBS GTest::gmock)
