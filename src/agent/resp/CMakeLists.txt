holdfast_module(agent_resp
  SOURCES leased_throttler.cc resp_commands.cc resp_front.cc throttle.cc throttle_pools.cc
  DEPS agent_limiter base client core limits resp_front
  LIBS fmt::fmt
  TESTS resp_commands_test.cc throttle_pools_test.cc throttle_test.cc)
