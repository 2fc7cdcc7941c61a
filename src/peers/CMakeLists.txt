holdfast_module(peers
  SOURCES peer_gate.cc peer_link.cc peer_service.cc
  DEPS base codec engine proto rpc server_stubs
  LIBS gRPC::grpc++)
