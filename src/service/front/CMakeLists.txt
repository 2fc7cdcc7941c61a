holdfast_module(front
  SOURCES agent_hooks.cc leader_feed.cc loop.cc response_budget.cc
  DEPS api base core engine grpc observe
  TESTS leader_feed_test.cc loop_parts_test.cc response_budget_test.cc
  TEST_LABELS unit threaded)
