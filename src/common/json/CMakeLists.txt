# The writer is separate from the reader, so that `holdfast` builds without simdjson.
holdfast_module(json
  SOURCES writer.cc
  DEPS base
  TESTS writer_test.cc)
