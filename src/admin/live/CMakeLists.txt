holdfast_module(admin_live
  SOURCES adoption.cc connections.cc credentials.cc executor.cc invitation_file.cc observer.cc waiting.cc workstation.cc
  DEPS admin_plan auth base client cluster_setup membership process server supervisor tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json)
