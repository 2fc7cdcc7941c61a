holdfast_module(grpc
  SOURCES grpc_listener.cc http_version.cc new_connections.cc queue.cc
  DEPS base net
  LIBS gRPC::grpc++ OpenSSL::SSL
  TESTS http_version_test.cc)
