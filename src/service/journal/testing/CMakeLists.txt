holdfast_module(journal_testing
  SOURCES memory_journal.cc
  DEPS journal
  LIBS fmt::fmt
  TESTS memory_journal_test.cc)
