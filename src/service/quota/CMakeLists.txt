holdfast_module(quota
  SOURCES allocator.cc clock_watch.cc coordinator.cc demand.cc desk.cc fair_share.cc meter.cc settle.cc
  DEPS base core engine metrics
  TESTS allocator_test.cc clock_watch_test.cc coordinator_test.cc demand_test.cc fair_share_test.cc
        meter_test.cc)
