holdfast_module(limits
  SOURCES price.cc
  DEPS base core)

