holdfast_module(quota_sim
  SOURCES admission_bound.cc demand_fields.cc demand_file.cc demand_player.cc drifting_clock.cc replay.cc
          replay_plot.cc simulated_agent.cc simulated_service.cc simulation.cc
  DEPS base bucket core csv plot quota scheduler
  LIBS absl::strings fmt::fmt
  TESTS chaos_test.cc demand_file_test.cc faults_test.cc lifecycle_test.cc replay_test.cc shares_test.cc
        utilization_test.cc
  TEST_LABELS scenario)
