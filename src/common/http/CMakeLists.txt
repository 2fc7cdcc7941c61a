holdfast_module(http
  SOURCES http_connection.cc http_request.cc http_response.cc http_server.cc problem.cc
  DEPS base json net
  LIBS absl::strings fmt::fmt Boost::headers OpenSSL::SSL
  TESTS http_request_test.cc http_response_test.cc http_server_test.cc problem_test.cc
  TEST_LIBS GTest::gmock nlohmann_json::nlohmann_json
  TEST_LABELS unit threaded)
