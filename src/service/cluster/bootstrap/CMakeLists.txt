holdfast_module(cluster_bootstrap
  SOURCES api_server.cc objects.cc secrets.cc
  DEPS auth base tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json OpenSSL::SSL yaml-cpp
  TESTS secrets_test.cc)
