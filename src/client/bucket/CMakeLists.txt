holdfast_module(bucket
  SOURCES adopted_bucket.cc any_bucket.cc bucket.cc charge.cc demand.cc keeper.cc refusal.cc reserve.cc
  DEPS base
  TESTS adopted_bucket_test.cc bucket_test.cc keeper_test.cc random_test.cc)

holdfast_test(holdfast_bucket_threaded_test
  SOURCES threaded_test.cc
  DEPS bucket
  LABELS unit threaded tsan_in_ci)
