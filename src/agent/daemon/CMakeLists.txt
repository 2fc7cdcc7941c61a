holdfast_module(agent_daemon
  SOURCES quota_grpc.cc daemon.cc acceptor.cc session_server.cc relay_client.cc sessions_file.cc peer_process.cc proxy_runner.cc
          agent_socket.cc check_rules.cc
  DEPS agent_limiter agent_quota agent_resp agent_sessions api base cmdline connect core engine envoy front gossip_transport grpc
       grpc_front http http_front limits metrics net observe proto quota resp_front server_stubs storage tls
  LIBS fmt::fmt gRPC::grpc++
  TESTS sessions_file_test.cc)
