holdfast_module(grpc
  SOURCES grpc_listener.cc http2_control.cc http_version.cc new_connections.cc queue.cc
  DEPS base net
  LIBS absl::cord absl::status gRPC::grpc++ gRPC::grpc OpenSSL::SSL ${CMAKE_DL_LIBS}
  TESTS http2_control_test.cc http_version_test.cc)
