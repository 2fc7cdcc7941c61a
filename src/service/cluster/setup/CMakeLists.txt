holdfast_module(cluster_setup
  SOURCES admin_folder.cc authorities.cc ca_replacement.cc config_edits.cc folder_plan.cc folder_texts.cc install.cc
          install_plan.cc manifest.cc peer_settings.cc sites.cc token_lists.cc
  DEPS auth base membership net process server settings supervisor tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus
  TESTS config_edits_test.cc install_plan_test.cc peer_settings_test.cc sites_test.cc token_lists_test.cc)
