# A subset of Envoy's definitions. The originals would pull in many other .proto files.
holdfast_proto_module(envoy_proto
  ROOT "${CMAKE_CURRENT_SOURCE_DIR}/proto"
  PROTOS envoy/service/ratelimit/v3/rls.proto)

holdfast_module(envoy
  SOURCES descriptor.cc local_limits.cc on_demand.cc pool_name.cc rate_limit_handler.cc
          rules.cc rules_file.cc rules_reloader.cc should_rate_limit.cc yaml_reader.cc
  DEPS agent_quota base cmdline core envoy_proto limits
  LIBS absl::strings fmt::fmt yaml-cpp
  TESTS rate_limit_handler_test.cc rules_file_test.cc rules_reloader_test.cc)
