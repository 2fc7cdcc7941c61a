holdfast_module(membership
  SOURCES discovery.cc etcd_command.cc health.cc invitations.cc machines.cc maintenance.cc marker.cc observation.cc
          quorum_memory.cc recovery_plan.cc startup.cc stop_delay.cc survey.cc
  DEPS base
  LIBS absl::strings fmt::fmt
  TESTS etcd_command_test.cc invitations_test.cc machines_test.cc simulation_test.cc maintenance_test.cc marker_test.cc
        stop_delay_test.cc survey_test.cc void_recovery_test.cc
  TEST_DEPS membership_testing
  TEST_LIBS GTest::gmock)
