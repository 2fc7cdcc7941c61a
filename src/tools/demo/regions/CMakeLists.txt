holdfast_module(demo_regions
  SOURCES exchange_plot.cc exchange_record.cc region_demo.cc region_stage.cc traders.cc
  DEPS base client cmdline demo plot process
  LIBS fmt::fmt
  TESTS exchange_record_test.cc)
