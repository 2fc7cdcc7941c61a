holdfast_module(codec
  SOURCES batch_codec.cc forward_codec.cc
  DEPS base compression core
  TESTS batch_codec_test.cc forward_codec_test.cc)

holdfast_fuzzer(batch_fuzz SOURCES batch_fuzz.cc DEPS codec)
