holdfast_module(quota_sim
  SOURCES agent.cc bound.cc clock.cc demand_file.cc demand_time.cc rehearsal.cc replay.cc replay_plot.cc
          service.cc
  DEPS base bucket core plot quota scheduler
  LIBS fmt::fmt
  TESTS chaos_test.cc demand_file_test.cc faults_test.cc replay_test.cc shares_test.cc
  TEST_LABELS scenario)
