holdfast_module(net
  SOURCES acceptor.cc connection_limiter.cc descriptors.cc listen.cc
  DEPS base
  LIBS Boost::headers fmt::fmt
  TESTS connection_limiter_test.cc listen_test.cc)

# A separate library, so that programs without gRPC can use the rest.
holdfast_module(grpc_listener
  SOURCES grpc_listener.cc
  DEPS base net
  LIBS gRPC::grpc++)
