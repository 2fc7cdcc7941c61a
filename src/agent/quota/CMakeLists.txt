holdfast_module(agent_quota
  SOURCES agent.cc allow.cc grpc_front.cc http_front.cc identity.cc limit_answer.cc listener.cc metrics.cc
          questions.cc resp_front.cc resp_talk.cc throttle.cc throttle_pools.cc
  DEPS api base bucket client core grpc http metrics net proto resp_front storage
  LIBS fmt::fmt Boost::headers nlohmann_json::nlohmann_json
  TESTS allow_test.cc identity_test.cc limit_answer_test.cc questions_test.cc resp_talk_test.cc
        throttle_pools_test.cc throttle_test.cc
  TEST_DEPS storage_testing)
