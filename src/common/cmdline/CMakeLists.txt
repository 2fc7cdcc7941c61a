holdfast_module(cmdline
  SOURCES command_line.cc exit_code.cc help_format.cc output.cc quota_text.cc setting_flags.cc words.cc
  DEPS base json settings
  LIBS CLI11::CLI11 fmt::fmt nlohmann_json::nlohmann_json
  TESTS command_line_test.cc output_test.cc quota_text_test.cc)
target_compile_definitions(holdfast_cmdline PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
