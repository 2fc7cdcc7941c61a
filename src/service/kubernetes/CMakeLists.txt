# The fields of Kubernetes' messages that Holdfast reads. The originals would pull in the whole API.
holdfast_proto_module(kubernetes_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS kubernetes/lease.proto)

holdfast_module(kubernetes
  SOURCES api_request.cc discovery.cc json.cc lease_body.cc lease_json.cc lease_patch.cc lease_watch.cc operation.cc
          selector.cc status.cc
  DEPS base core engine http kubernetes_proto
  LIBS absl::strings absl::time fmt::fmt nlohmann_json::nlohmann_json
  TESTS api_request_test.cc lease_objects_test.cc lease_patch_test.cc lease_watch_test.cc operation_test.cc
        selector_test.cc
  TEST_DEPS check_testing)
target_compile_definitions(holdfast_kubernetes PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
holdfast_fuzzer(kubernetes_request_fuzz SOURCES api_request_fuzz.cc DEPS kubernetes)
