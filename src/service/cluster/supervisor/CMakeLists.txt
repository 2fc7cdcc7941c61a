holdfast_proto_module(supervisor_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS holdfast/cluster/supervisor.proto)
holdfast_grpc_stubs(supervisor_stubs OF supervisor_proto SERVICES holdfast/cluster/supervisor.proto)

holdfast_module(supervisor
  SOURCES blocked_streams.cc channels.cc control_client.cc control_server.cc data_directory.cc
          etcd_admin.cc files.cc messages.cc preflight.cc reconciler.cc recovery.cc send_buffers.cc supervisor.cc
          invitation.cc machine_settings.cc renewals.cc wal_tail.cc
  DEPS auth base membership etcd grpc net peers process replication server storage supervisor_stubs tls
  LIBS absl::strings fmt::fmt gRPC::grpc++
  TESTS blocked_streams_test.cc control_server_test.cc data_directory_test.cc renewals_test.cc send_buffers_test.cc
        wal_tail_test.cc
  TEST_LIBS GTest::gmock)
target_compile_definitions(holdfast_supervisor PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
