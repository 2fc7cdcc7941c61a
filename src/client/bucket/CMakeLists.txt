holdfast_module(bucket
  SOURCES any_bucket.cc bucket.cc demand_tracker.cc foreign_bucket_adapter.cc lease_manager.cc
          rate_estimator.cc refusal.cc reserve.cc
  DEPS base
  TESTS bucket_test.cc foreign_bucket_adapter_test.cc lease_manager_test.cc random_test.cc
        rate_estimator_test.cc)

holdfast_test(holdfast_bucket_threaded_test
  SOURCES threaded_test.cc
  DEPS bucket
  LABELS unit threaded tsan_in_ci)
