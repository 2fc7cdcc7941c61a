holdfast_module(cluster_setup
  SOURCES admin_folder.cc folder_texts.cc install.cc manifest.cc
  DEPS base membership net process server supervisor tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json)
