holdfast_proto_module(etcd_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS etcdserverpb/lease.proto etcdserverpb/lock.proto etcdserverpb/rpc.proto)
holdfast_grpc_stubs(etcd_stubs OF etcd_proto SERVICES etcdserverpb/rpc.proto)
holdfast_grpc_stubs(etcd_lock_stubs OF etcd_proto SERVICES etcdserverpb/lease.proto etcdserverpb/lock.proto)

holdfast_module(etcd
  SOURCES channel.cc client.cc convert.cc health.cc login.cc versions.cc
  DEPS base etcd_stubs grpc replication tls
  LIBS fmt::fmt
  TESTS convert_test.cc login_test.cc versions_test.cc)

holdfast_test(holdfast_etcd_client_test
  SOURCES client_test.cc
  DEPS etcd process
  LABELS integration)
