holdfast_module(http_front
  SOURCES client_address.cc http_call.cc http_feed.cc http_front.cc http_json.cc http_routes.cc kubernetes_feed.cc
          limit_command.cc limit_request.cc limit_response.cc
  DEPS api auth base console engine front http kubernetes limits net observe proto quota tls
  LIBS fmt::fmt nlohmann_json::nlohmann_json
  TESTS client_address_test.cc http_parts_test.cc limit_request_test.cc limit_response_test.cc)
