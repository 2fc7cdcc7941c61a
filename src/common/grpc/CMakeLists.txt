holdfast_module(grpc
  SOURCES grpc_listener.cc queue.cc
  DEPS base net
  LIBS gRPC::grpc++)
