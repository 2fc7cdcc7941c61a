holdfast_module(redis_locks
  SOURCES commands.cc connection_state.cc working_set.cc job_executor.cc sandbox.cc scripts.cc
  DEPS base core engine
  LIBS fmt::fmt PkgConfig::lua
  TESTS connection_state_test.cc
  TEST_DEPS check_testing)
holdfast_fuzzer(sandbox_fuzz SOURCES sandbox_fuzz.cc DEPS redis_locks)
