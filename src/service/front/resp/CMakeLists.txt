holdfast_module(resp_front
  SOURCES client_stream.cc command_extension.cc extension_server.cc extension_session.cc
          limit_commands.cc poller.cc redis_client.cc resp_at_agent.cc resp_connection.cc
          resp_front.cc resp_limits.cc resp_listener.cc resp_parser.cc resp_replies.cc
          resp_session.cc resp_timeouts.cc resp_verbs.cc resp_watches.cc take_pacer.cc
          refusal_reporter.cc resp_channels.cc throttle_setup.cc tls_problems.cc
  DEPS api auth base core engine front grpc limits net observe redis_locks rights tls
  LIBS fmt::fmt
  TESTS client_stream_test.cc limit_commands_test.cc resp_parser_test.cc resp_verbs_test.cc
        take_pacer_test.cc throttle_setup_test.cc
  TEST_LABELS unit)
target_compile_definitions(holdfast_resp_front PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
# Without the fronts: what is fuzzed needs no I/O.
holdfast_fuzzer(resp_fuzz
  SOURCES ../../api/arguments.cc ../../api/resp_locks.cc ../../api/resp_sessions.cc resp_parser.cc
          resp_parser_fuzz.cc
  DEPS core)
