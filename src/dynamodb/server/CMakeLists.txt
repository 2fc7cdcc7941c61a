# The HTTP server around the service: signatures, fault injection, metrics and the admin API.
holdfast_module(dynamodb_server
  SOURCES admin.cc content_coding.cc fault_response.cc faults.cc front.cc meter.cc options.cc protocol.cc
          signature.cc
  DEPS base cmdline dynamodb http items json metrics json_reader net
  LIBS absl::strings fmt::fmt Boost::headers OpenSSL::Crypto PkgConfig::zlib
  TESTS content_coding_test.cc fault_response_test.cc faults_test.cc front_test.cc options_test.cc protocol_test.cc
        signature_test.cc
  TEST_LABELS unit threaded)
target_compile_definitions(holdfast_dynamodb_server PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")

holdfast_fuzzer(dynamodb_request_fuzz SOURCES request_fuzz.cc DEPS dynamodb_server)
