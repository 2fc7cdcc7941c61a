holdfast_module(guard
  SOURCES fence_log.cc write_sequencer.cc guard.cc guarded_lock.cc message_parser.cc proxy_connection.cc required_lock.cc routes.cc wire.cc
  DEPS base http metrics net storage
  LIBS Boost::headers fmt::fmt
  TESTS fence_test.cc guarded_lock_test.cc required_lock_test.cc
  TEST_DEPS storage_testing)
