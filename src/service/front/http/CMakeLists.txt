holdfast_module(http_front
  SOURCES http_call.cc http_feed.cc http_front.cc http_json.cc http_routes.cc
  DEPS api auth base engine front http net observe proto quota tls
  LIBS fmt::fmt nlohmann_json::nlohmann_json
  TESTS http_parts_test.cc)
