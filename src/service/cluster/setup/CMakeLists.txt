holdfast_module(cluster_setup
  SOURCES admin_folder.cc folder_texts.cc install.cc manifest.cc
  DEPS base cluster net process server supervisor tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json)
