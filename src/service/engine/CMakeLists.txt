holdfast_module(engine
  SOURCES admission.cc block_pool.cc embedded_runner.cc engine.cc level_rise.cc pending_recovery.cc period_checks.cc
          recovery.cc shadow.cc snapshots.cc state_timer.cc status.cc time_zones.cc waiting.cc watch_hub.cc
  DEPS base codec core journal storage
  LIBS absl::flat_hash_map absl::hash absl::strings absl::time
  TESTS block_pool_test.cc take_lane_test.cc engine_test.cc period_checks_test.cc watch_hub_test.cc
  TEST_DEPS journal_testing)

holdfast_test(holdfast_runner_test
  SOURCES embedded_runner_test.cc recovery_test.cc
  DEPS engine journal_testing storage_testing
  LABELS unit threaded tsan_in_ci)
