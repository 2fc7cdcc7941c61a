holdfast_module(http
  SOURCES http_call.cc http_feed.cc http_front.cc http_json.cc http_listener.cc
          http_message.cc http_routes.cc
  DEPS base api auth engine front net observe proto rpc
  LIBS fmt::fmt Boost::headers OpenSSL::SSL nlohmann_json::nlohmann_json
  TESTS http_parts_test.cc)
