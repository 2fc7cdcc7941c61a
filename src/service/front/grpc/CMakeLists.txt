holdfast_module(grpc_front
  SOURCES grpc_front.cc health_call.cc long_lived_call.cc raw_call.cc raw_handler_call.cc relay_call.cc rpc.cc
          services.cc stream_call.cc watch_call.cc
  DEPS api base engine front grpc net proto quota relay server_stubs tls
  LIBS gRPC::grpc++ gRPC::grpc++_reflection
  TESTS raw_handler_call_test.cc read_pace_test.cc)
