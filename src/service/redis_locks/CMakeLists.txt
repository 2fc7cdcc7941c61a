holdfast_module(redis_locks
  SOURCES commands.cc connection_state.cc glob.cc job_executor.cc keyspace_walk.cc lua_pattern.cc
          sandbox.cc scripts.cc set_commands.cc sorted_sets.cc subscriptions.cc token_counter.cc
          working_set.cc
  DEPS base core engine
  LIBS fmt::fmt PkgConfig::lua
  TESTS connection_state_test.cc patterns_test.cc
  TEST_DEPS check_testing)
holdfast_fuzzer(sandbox_fuzz SOURCES sandbox_fuzz.cc DEPS redis_locks)
