holdfast_module(net
  SOURCES acceptor.cc connection_limiter.cc descriptors.cc event_loop.cc listen.cc
  DEPS base
  LIBS Boost::headers fmt::fmt
  TESTS connection_limiter_test.cc event_loop_test.cc listen_test.cc)
