holdfast_module(quota
  SOURCES allocator.cc clock_drift_detector.cc coordinator.cc coordinator_metrics.cc coordinator_thread.cc
          demand_estimate.cc fair_share.cc nested_share.cc rebalancer.cc
  DEPS base core engine metrics
  TESTS allocator_test.cc clock_drift_detector_test.cc coordinator_metrics_test.cc coordinator_test.cc
        demand_estimate_test.cc fair_share_test.cc)
