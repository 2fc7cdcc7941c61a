# The writer is separate from the reader, so that modules that only write do not depend on simdjson.
holdfast_module(json
  SOURCES writer.cc
  DEPS base
  TESTS writer_test.cc)
