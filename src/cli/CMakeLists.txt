# What the programs with verbs share.
holdfast_module(command_line
  SOURCES command_line.cc demo_report.cc exit_code.cc output.cc program_path.cc quota_text.cc words.cc
  DEPS base
  LIBS CLI11::CLI11 fmt::fmt nlohmann_json::nlohmann_json)
target_compile_definitions(holdfast_command_line PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")

# Asks the agents of a quota, and judges and draws what they answer.
holdfast_module(quota_watch
  SOURCES quota_bound.cc quota_claims.cc quota_load.cc quota_plot.cc quota_record.cc
  DEPS base command_line plot
  LIBS Boost::headers fmt::fmt
  TESTS quota_bound_test.cc quota_claims_test.cc quota_record_test.cc)

# The regions of `holdfast region demo`, their clients, and what is seen of them.
holdfast_module(region_stage
  SOURCES exchange_plot.cc exchange_record.cc region_stage.cc traders.cc wan.cc
  DEPS base client command_line local_server net plot
  LIBS fmt::fmt
  TESTS exchange_record_test.cc)

holdfast_module(cli
  SOURCES agent_grpc.cc agent_parts.cc agent_verb.cc answers.cc audit_verb.cc bench_program.cc cluster_tools.cc
          block_verbs.cc completion_verb.cc demo.cc members_verb.cc
          demo_run.cc demo_verb.cc doctor_verb.cc election_verbs.cc feature_level.cc fence_verbs.cc redlock_verb.cc
          holding_command.cc journal_rows.cc journal_verbs.cc lock_verbs.cc look_verbs.cc
          lossy_proxy.cc namespace_transfer.cc namespace_verbs.cc pool_options.cc quota_answers.cc
          quota_demo.cc quota_demo_verb.cc quota_explain.cc quota_look_verbs.cc quota_simulate.cc
          quota_verbs.cc reach.cc refresh.cc region_answers.cc region_demo.cc region_demo_verb.cc region_verbs.cc server_verb.cc service.cc
          session_verbs.cc signals.cc top_verb.cc ttl_warning.cc verify_verb.cc
  DEPS agent agent_host base client codec command_line core envoy exec fence gossiper journal local_server
       quota_watch region_stage rehearsal server storage verify
  LIBS CLI11::CLI11 fmt::fmt nlohmann_json::nlohmann_json
  TESTS command_line_test.cc output_test.cc quota_explain_test.cc quota_text_test.cc)

holdfast_program(holdfast SOURCES main.cc DEPS cli LIBS absl::synchronization)
if(NOT HOLDFAST_SERVER_ONLY)
  holdfast_program(holdfast-bench SOURCES bench_main.cc bench_verbs.cc DEPS bench command_line
                   LIBS absl::synchronization)
endif()
