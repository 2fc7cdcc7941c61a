holdfast_module(demo_locks
  SOURCES demo.cc
  DEPS base client cmdline connect demo
  LIBS fmt::fmt)
