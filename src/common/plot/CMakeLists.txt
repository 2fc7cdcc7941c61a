holdfast_module(plot
  SOURCES axis.cc chart.cc svg.cc
  DEPS base
  LIBS fmt::fmt
  TESTS chart_test.cc)
