holdfast_module(api
  SOURCES admin_table.cc alarms.cc arguments.cc auth.cc central_quota.cc convert_admin.cc convert_locks.cc
          convert_quota.cc identity_table.cc inspection_table.cc key_plans.cc
          convert_reads.cc convert_regions.cc convert_sessions.cc convert_stream.cc fields.cc gossip_table.cc
          lock_table.cc problem.cc quota_table.cc recovery_table.cc region_table.cc resp_locks.cc
          resp_sessions.cc run_table.cc session_table.cc table.cc
  DEPS api_json auth base core engine observe proto quota rights
  LIBS absl::flat_hash_map absl::strings fmt::fmt
  TESTS alarms_test.cc auth_test.cc convert_test.cc table_test.cc
  TEST_LABELS unit threaded)
target_compile_definitions(holdfast_api PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
