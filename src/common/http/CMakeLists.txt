holdfast_module(http
  SOURCES http_connection.cc http_request.cc http_server.cc
  DEPS base net
  LIBS fmt::fmt Boost::headers OpenSSL::SSL
  TESTS http_request_test.cc)
