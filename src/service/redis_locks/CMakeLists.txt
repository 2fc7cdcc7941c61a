holdfast_module(redis_locks
  SOURCES commands.cc dialogue.cc draft.cc exchange.cc sandbox.cc scripts.cc
  DEPS base core engine
  LIBS fmt::fmt PkgConfig::lua
  TESTS dialogue_test.cc
  TEST_DEPS check_testing)
holdfast_fuzzer(sandbox_fuzz SOURCES sandbox_fuzz.cc DEPS redis_locks)
