holdfast_module(demo_regions
  SOURCES region_plot.cc region_record.cc region_demo.cc region_fixture.cc region_clients.cc
  DEPS base client cmdline demo plot process
  LIBS fmt::fmt
  TESTS region_record_test.cc)
