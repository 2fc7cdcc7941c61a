holdfast_module(peers
  SOURCES leader_probe.cc peer_gate.cc peer_link.cc peer_service.cc
  DEPS base codec engine grpc_listener proto rpc server_stubs
  LIBS gRPC::grpc++
  TESTS leader_probe_test.cc)
