holdfast_module(settings
  SOURCES settings_table.cc
  DEPS base
  LIBS absl::strings fmt::fmt
  TESTS settings_table_test.cc)
