holdfast_module(verify
  SOURCES history_file.cc plot.cc recorded_client.cc recorder.cc report.cc worker.cc workload.cc
  DEPS base check client plot
  LIBS fmt::fmt nlohmann_json::nlohmann_json
  TESTS history_file_test.cc report_test.cc)
