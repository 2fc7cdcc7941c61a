holdfast_module(agent_quota
  SOURCES agent.cc allow.cc grpc_front.cc http_api.cc http_front.cc identity.cc limit_response.cc
 metrics.cc resp_front.cc resp_commands.cc throttle.cc throttle_pools.cc
  DEPS api base bucket client core grpc http metrics net proto resp_front storage
  LIBS fmt::fmt Boost::headers nlohmann_json::nlohmann_json
  TESTS allow_test.cc http_api_test.cc identity_test.cc limit_response_test.cc resp_commands_test.cc
        throttle_pools_test.cc throttle_test.cc
  TEST_DEPS storage_testing)
