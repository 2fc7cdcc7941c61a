holdfast_module(agent_host
  SOURCES door.cc host.cc relay_port.cc saved_file.cc sidecar_runner.cc socket_path.cc
  DEPS api base engine front grpc_front http net observe proto quota resp rpc server_stubs sidecar
  LIBS fmt::fmt gRPC::grpc++
  TESTS saved_file_test.cc)
