# What `holdfast bench` and `holdfast-orders bench` share. It does not use gRPC.
holdfast_module(load
  SOURCES cpu_usage.cc histogram.cc load_loop.cc postgres_server.cc postgres_session.cc recorder.cc wires.cc
  DEPS base process
  LIBS fmt::fmt PkgConfig::libpq
  TESTS histogram_test.cc)
