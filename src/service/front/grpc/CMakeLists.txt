# This is not part of `proto`, because users link that beside gRPC's own copy of these messages.
holdfast_proto_module(reflection_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS grpc/reflection/v1alpha/reflection.proto)

holdfast_module(grpc_front
  SOURCES grpc_call.cc health_call.cc raw_call.cc reflection_call.cc relay_call.cc services.cc stream_call.cc
          unary_call.cc watch_call.cc
  DEPS api base engine front grpc http proto quota reflection_proto relay
  TESTS raw_call_test.cc)
