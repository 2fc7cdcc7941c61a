holdfast_module(json
  SOURCES json.cc
  DEPS base
  LIBS fmt::fmt PkgConfig::simdjson
  TESTS json_test.cc)
