holdfast_module(metrics
  SOURCES metric_families.cc
  DEPS base
  LIBS PkgConfig::prometheus)
