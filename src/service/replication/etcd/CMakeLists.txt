holdfast_proto_module(etcd_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS etcdserverpb/admin.proto etcdserverpb/lease.proto etcdserverpb/lock.proto etcdserverpb/rpc.proto)
holdfast_grpc_stubs(etcd_stubs OF etcd_proto SERVICES etcdserverpb/rpc.proto)
holdfast_grpc_stubs(etcd_lock_stubs OF etcd_proto SERVICES etcdserverpb/lease.proto etcdserverpb/lock.proto)

holdfast_module(etcd
  SOURCES channel.cc client.cc convert.cc health.cc login.cc login_keeper.cc versions.cc
  DEPS base etcd_stubs grpc replication tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json
  TESTS convert_test.cc login_test.cc versions_test.cc)
