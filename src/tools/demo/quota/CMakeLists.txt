holdfast_module(demo_quota
  SOURCES quota_bound.cc quota_assertions.cc quota_demo.cc quota_load.cc quota_plot.cc quota_record.cc
  DEPS base cmdline connect demo plot process
  LIBS Boost::headers fmt::fmt
  TESTS quota_bound_test.cc quota_assertions_test.cc quota_record_test.cc)
