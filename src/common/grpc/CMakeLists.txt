holdfast_module(grpc
  SOURCES grpc_listener.cc library_log.cc queue.cc server_call.cc wire.cc
  DEPS base http net
  LIBS absl::strings Boost::headers fmt::fmt gRPC::grpc++ gRPC::grpc protobuf::libprotobuf
  TESTS connection_test.cc wire_test.cc
  TEST_LIBS GTest::gmock)
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.65)
  target_link_libraries(holdfast_grpc PUBLIC absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()

holdfast_fuzzer(connection_fuzz SOURCES connection_fuzz.cc DEPS grpc)
