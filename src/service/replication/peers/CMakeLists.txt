holdfast_module(peers
  SOURCES leader_probe.cc peer_gate.cc peer_link.cc peer_service.cc
  DEPS base engine grpc proto replication server_stubs tls
  LIBS gRPC::grpc++
  TESTS leader_probe_test.cc)
