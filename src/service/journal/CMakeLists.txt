holdfast_module(journal
  SOURCES backup.cc chain.cc chunk_file.cc extent_store.cc file_journal.cc identity.cc inspect.cc journal.cc
          layout.cc log_id.cc log_walk.cc recover.cc segment_builder.cc segment_format.cc segment_reader.cc
          segment_writer.cc snapshot_scrubber.cc snapshot_store.cc snapshot_writer.cc startup.cc
  DEPS base compression storage
  LIBS fmt::fmt
  TESTS faults_test.cc file_journal_test.cc incremental_snapshot_test.cc segment_format_test.cc
        snapshot_store_test.cc tools_test.cc
  TEST_DEPS storage_testing)
