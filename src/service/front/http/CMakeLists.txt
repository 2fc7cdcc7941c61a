holdfast_module(http_front
  SOURCES backup_feed.cc client_address.cc http_call.cc http_feed.cc http_front.cc http_routes.cc kubernetes_feed.cc
          limit_body.cc limit_command.cc limit_request.cc limit_response.cc
  DEPS api api_json auth base console engine front grpc grpc_front http json_reader kubernetes limits net observe
       proto quota tls
  LIBS fmt::fmt PkgConfig::simdjson
  TESTS client_address_test.cc http_parts_test.cc limit_request_test.cc limit_response_test.cc
  TEST_LIBS nlohmann_json::nlohmann_json)
