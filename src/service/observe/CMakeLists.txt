holdfast_module(observe
  SOURCES audit.cc audit_files.cc audit_marker.cc audit_retention.cc audit_syncer.cc central_usage.cc hot_resources.cc
          metrics.cc redis_refusals.cc request_meter.cc telemetry.cc throttled_tenants.cc
  DEPS base core engine json metrics proto storage tls
  LIBS fmt::fmt absl::flat_hash_map PkgConfig::zlib
  TEST_DEPS process
  TESTS audit_durability_test.cc audit_files_test.cc audit_test.cc central_usage_test.cc hot_resources_test.cc
        metrics_test.cc telemetry_test.cc
  TEST_LIBS nlohmann_json::nlohmann_json
  TEST_LABELS unit threaded)
target_compile_definitions(holdfast_observe PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
