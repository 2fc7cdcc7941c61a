holdfast_module(storage
  SOURCES posix_file_system.cc replace_file.cc
  DEPS base
  LIBS fmt::fmt
  TESTS posix_file_system_test.cc)
