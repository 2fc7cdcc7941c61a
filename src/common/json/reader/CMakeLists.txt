holdfast_module(json
  SOURCES reader.cc
  DEPS base
  LIBS fmt::fmt PkgConfig::simdjson
  TESTS reader_test.cc)
