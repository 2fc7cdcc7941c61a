holdfast_module(agent_daemon
  SOURCES agent_grpc.cc agent_parts.cc door.cc host.cc relay_port.cc saved_file.cc sidecar_runner.cc
          socket_path.cc
  DEPS agent_quota agent_sessions api base cmdline connect core engine envoy front gossip_transport grpc
       grpc_front http http_front metrics net observe proto quota resp_front server_stubs storage tls
  LIBS fmt::fmt gRPC::grpc++
  TESTS saved_file_test.cc)
