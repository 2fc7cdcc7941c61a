holdfast_module(front
  SOURCES agent_hooks.cc backup_sender.cc leader_feed.cc loop.cc response_budget.cc
  DEPS api base core engine grpc http journal net observe rights storage
  LIBS fmt::fmt
  TESTS backup_sender_test.cc leader_feed_test.cc loop_parts_test.cc response_budget_test.cc
        retry_advice_test.cc
  TEST_DEPS storage_testing
  TEST_LABELS unit threaded)
