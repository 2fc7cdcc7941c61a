holdfast_module(cli
  SOURCES agent_command.cc answers.cc audit_command.cc bench_program.cc block_commands.cc cluster_tools.cc
          completion_command.cc demo_verb.cc doctor_command.cc election_verbs.cc guard_commands.cc
          holding_command.cc journal_rows.cc journal_verbs.cc lock_verbs.cc look_verbs.cc members_command.cc
          namespace_transfer.cc namespace_verbs.cc pool_options.cc quota_output.cc quota_demo_command.cc
          quota_explain.cc quota_inspect_commands.cc quota_simulate.cc quota_commands.cc redlock_command.cc refresh.cc
          region_output.cc region_demo_command.cc region_commands.cc server_verb.cc session_verbs.cc top_verb.cc
          ttl_warning.cc verify_verb.cc central_output.cc limit_replay.cc pool_lookup.cc pool_plan.cc
          quota_take_commands.cc inspection_commands.cc inspection_output.cc kubeconfig_command.cc admin_command.cc
          cluster_commands.cc cluster_setup_commands.cc sharing_output.cc key_plan.cc key_plan_file.cc
          quota_plan_commands.cc quota_usage_command.cc usage_output.cc backup_download.cc feature_level_command.cc
          identity_commands.cc identity_profile.cc certificate_commands.cc
          bootstrap_command.cc cluster_output.cc run_commands.cc holding_output.cc
          restore_commands.cc restore_output.cc
  DEPS admin_live admin_plan agent_daemon auth base client cluster_bootstrap cluster_setup cmdline codec connect console
       core csv demo demo_console demo_locks demo_quota demo_regions engine exec guard journal limits membership net
       process quota_sim replication restore server storage supervisor tls verify
  LIBS absl::strings absl::time CLI11::CLI11 fmt::fmt nlohmann_json::nlohmann_json PkgConfig::zlib
  TESTS key_plan_test.cc limit_replay_test.cc pool_plan_test.cc quota_explain_test.cc)

holdfast_program(holdfast SOURCES main.cc DEPS cli LIBS absl::synchronization)
