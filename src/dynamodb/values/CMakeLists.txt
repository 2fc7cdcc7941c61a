holdfast_module(values
  SOURCES codec.cc decimal.cc value.cc
  DEPS base
  LIBS fmt::fmt
  TESTS codec_test.cc decimal_test.cc properties_test.cc value_test.cc
  TEST_LIBS rapidcheck)

holdfast_fuzzer(values_fuzz SOURCES codec_fuzz.cc DEPS values)
