holdfast_module(aws
  SOURCES credentials.cc profile.cc
  DEPS base dynamodb fetch net
  LIBS absl::time fmt::fmt)
