holdfast_module(dynamodb
  SOURCES batch_common.cc batch_get.cc batch_write.cc constraints.cc create_table.cc fingerprint.cc
          item_operations.cc item_request_parser.cc item_responses.cc kinesis_destination.cc legacy.cc member_reader.cc
          query_operations.cc request_json.cc request_targets.cc responses.cc service.cc stream_faults.cc stream_names.cc
          stream_operations.cc stream_specification.cc table_description.cc table_features.cc table_operations.cc
          table_schema.cc table_settings.cc tags.cc throughput_history.cc transact_operations.cc update_table.cc
          value_json.cc value_json_reader.cc value_types.cc
  DEPS base expression items json json_reader values
  LIBS absl::strings fmt::fmt OpenSSL::Crypto
  TESTS batch_operations_test.cc index_limits_test.cc item_operations_test.cc key_rules_test.cc
        kinesis_destination_test.cc legacy_errors_test.cc legacy_test.cc limits_test.cc
        query_operations_test.cc stream_operations_test.cc table_operations_test.cc throughput_history_test.cc
        transact_operations_test.cc value_json_test.cc
  TEST_LIBS GTest::gmock)
holdfast_fuzzer(request_fuzz SOURCES request_fuzz.cc DEPS dynamodb keyspace)
