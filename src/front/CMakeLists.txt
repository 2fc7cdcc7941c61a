holdfast_module(front
  SOURCES agency.cc leader_feed.cc loop.cc
  DEPS base api engine observe rpc
  TESTS leader_feed_test.cc loop_parts_test.cc
  TEST_LABELS unit threaded)
