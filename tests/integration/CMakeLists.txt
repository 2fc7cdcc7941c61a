# A real server and real clients in one process, over loopback.

holdfast_module(server_fixture
  SOURCES server_fixture.cc
  DEPS bench_stubs server test_stubs
  LIBS GTest::gtest gRPC::grpc++)
target_include_directories(holdfast_server_fixture PUBLIC "${PROJECT_SOURCE_DIR}")

holdfast_test(holdfast_integration_server_test
  SOURCES http_test.cc lifecycle_test.cc security_test.cc stream_test.cc unary_test.cc
          watch_test.cc
  DEPS server_fixture
  LIBS nlohmann_json::nlohmann_json
  LABELS integration threaded)
target_compile_definitions(holdfast_integration_server_test PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
holdfast_test(holdfast_integration_signals_test
  SOURCES signals_test.cc
  DEPS server_fixture
  LABELS integration threaded)
holdfast_test(holdfast_integration_library_test
  SOURCES backup_download_test.cc central_pools_test.cc library_test.cc profile_test.cc verify_test.cc
  DEPS client process server_fixture verify
  LABELS integration threaded)
holdfast_test(holdfast_integration_etcd_test
  SOURCES etcd_contract_test.cc
  DEPS bench etcd replication_testing
  LABELS integration)
