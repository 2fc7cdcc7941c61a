holdfast_module(agent_quota
  SOURCES allow.cc grpc_front.cc http_api.cc http_front.cc
  DEPS api base front grpc grpc_front http http_front limits net proto
  LIBS gRPC::grpc++
  TESTS allow_test.cc fronts_test.cc http_api_test.cc
  TEST_LIBS nlohmann_json::nlohmann_json
  TEST_LABELS unit threaded)
