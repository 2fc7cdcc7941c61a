holdfast_module(demo_console
  SOURCES console_demo.cc demo_clients.cc
  DEPS base cmdline connect demo exec process
  LIBS fmt::fmt)
