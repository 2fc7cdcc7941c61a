holdfast_module(limits
  SOURCES price.cc
  DEPS base core
  TESTS price_test.cc)

