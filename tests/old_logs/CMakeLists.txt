# The test finds the recordings by itself.
holdfast_test(holdfast_old_logs_test
  SOURCES old_logs_test.cc recording.cc
  DEPS base core engine journal storage storage_testing
  LIBS PkgConfig::zlib)
if(TARGET holdfast_old_logs_test)
  target_compile_definitions(holdfast_old_logs_test
    PRIVATE HOLDFAST_RECORDINGS="${CMAKE_CURRENT_SOURCE_DIR}/recordings")
endif()
