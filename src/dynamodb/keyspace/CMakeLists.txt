# The tests are not labelled `threaded`, because Debian's RocksDB is not built for ThreadSanitizer.
holdfast_module(keyspace
  SOURCES memory_keyspace.cc rocks_database.cc rocks_keyspace.cc
  DEPS base
  LIBS fmt::fmt PkgConfig::rocksdb
  TESTS keyspace_test.cc rocks_keyspace_test.cc test_keyspace.cc
  TEST_LIBS rapidcheck)
