holdfast_module(aws
  SOURCES command.cc credentials.cc profile.cc unsupported.cc
  DEPS base fetch json_reader net
  LIBS absl::time fmt::fmt
  TESTS profile_test.cc)
