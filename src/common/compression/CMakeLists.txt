holdfast_module(compression
  SOURCES compression.cc
  DEPS base
  LIBS PkgConfig::zstd
  TESTS compression_test.cc)
