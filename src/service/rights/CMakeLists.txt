holdfast_module(rights
  SOURCES rights.cc
  DEPS auth base core
  LIBS fmt::fmt)
