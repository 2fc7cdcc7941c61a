holdfast_module(admin_testing
  SOURCES faults.cc model_command.cc model_identities.cc model_workstation.cc model_world.cc simulation.cc
          token_checker.cc workload.cc
  DEPS admin_plan membership_testing region
  LIBS fmt::fmt
  TESTS planners_test.cc simulation_test.cc
  TEST_LIBS GTest::gmock)
