holdfast_module(rights
  SOURCES log_identities.cc rights.cc
  DEPS auth base core
  LIBS fmt::fmt)
