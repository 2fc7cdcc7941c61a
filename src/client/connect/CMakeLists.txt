holdfast_module(connect
  SOURCES reach.cc service.cc
  DEPS base client cmdline
  LIBS fmt::fmt)
