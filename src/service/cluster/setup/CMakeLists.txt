holdfast_module(cluster_setup
  SOURCES admin_folder.cc authorities.cc ca_replacement.cc config_edits.cc folder_plan.cc folder_texts.cc hosts.cc
          init.cc install.cc install_plan.cc layout.cc manifest.cc peer_settings.cc sites.cc token_lists.cc
  DEPS auth base core membership net process server settings supervisor tls
  LIBS absl::strings fmt::fmt nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus
  TESTS config_edits_test.cc install_plan_test.cc layout_test.cc peer_settings_test.cc sites_test.cc token_lists_test.cc)
