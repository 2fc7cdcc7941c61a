holdfast_module(items
  SOURCES check.cc chores.cc derived.cc keys.cc layout.cc reader.cc requests.cc schema.cc store.cc tables.cc
          tokens.cc transaction.cc turn.cc walk.cc write.cc
  DEPS base expression keyspace values
  LIBS fmt::fmt absl::flat_hash_map
  TESTS model_test.cc query_test.cc store_test.cc transaction_test.cc)
