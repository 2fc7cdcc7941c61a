holdfast_module(scheduler
  SOURCES seed_runner.cc
  DEPS base cmdline
  LIBS fmt::fmt
  TESTS scheduler_test.cc seed_runner_test.cc)
