holdfast_module(items
  SOURCES capacity.cc consistency_check.cc index_updates.cc key_paths.cc key_range.cc keys.cc layout.cc
          maintenance.cc range_read.cc reader.cc schema.cc shard_read.cc store.cc stream.cc stream_record.cc streams.cc
          tables.cc tokens.cc transaction.cc write.cc write_buffer.cc
  DEPS base expression keyspace values
  LIBS fmt::fmt absl::flat_hash_map
  TESTS corruption_test.cc model_test.cc multi_attribute_key_test.cc query_test.cc store_test.cc streams_test.cc
        transaction_test.cc)
