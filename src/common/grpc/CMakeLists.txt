holdfast_module(grpc
  SOURCES grpc_listener.cc queue.cc server_call.cc wire.cc
  DEPS base http net
  LIBS absl::strings Boost::headers fmt::fmt gRPC::grpc++ gRPC::grpc protobuf::libprotobuf
  TESTS connection_test.cc wire_test.cc
  TEST_LIBS GTest::gmock)

holdfast_fuzzer(connection_fuzz SOURCES connection_fuzz.cc DEPS grpc)
