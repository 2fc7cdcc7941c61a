holdfast_module(limits
  SOURCES decisions.cc price.cc
  DEPS base core
  TESTS price_test.cc)

