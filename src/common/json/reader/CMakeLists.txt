holdfast_module(json_reader
  SOURCES document.cc reader.cc scanner.cc
  DEPS base json
  LIBS fmt::fmt PkgConfig::simdjson
  TESTS reader_test.cc scanner_test.cc)
