holdfast_module(http
  SOURCES connection.cc content_coding.cc handshake_pool.cc http1_session.cc http2_head.cc http2_session.cc
          http2_stream.cc http_request.cc http_response.cc http_server.cc problem.cc request_origin.cc
          transport.cc
  DEPS base json net tls_session
  LIBS absl::inlined_vector absl::strings fmt::fmt Boost::headers OpenSSL::SSL PkgConfig::nghttp2 PkgConfig::zlib
  TESTS http_request_test.cc http_response_test.cc http_server_test.cc problem_test.cc request_origin_test.cc
  TEST_DEPS tls
  TEST_LIBS GTest::gmock nlohmann_json::nlohmann_json
  TEST_LABELS unit threaded)
