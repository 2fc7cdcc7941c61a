holdfast_module(json_reader
  SOURCES reader.cc
  DEPS base json
  LIBS fmt::fmt PkgConfig::simdjson
  TESTS reader_test.cc)
