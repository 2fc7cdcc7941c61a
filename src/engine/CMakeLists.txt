holdfast_module(engine
  SOURCES admission.cc clock.cc cluster_recovery.cc detector.cc embedded_runner.cc engine.cc forwarder.cc log_memory.cc log_replay.cc
          member.cc member_follow.cc member_lead.cc member_memory.cc member_upkeep.cc node_directory.cc recovery.cc replicated_runner.cc router.cc saved_state.cc shadow.cc
          snapshot_transfer.cc state_timer.cc status.cc trim_plan.cc waiting.cc watch_hub.cc
  DEPS codec journal
  LIBS absl::flat_hash_map
  TESTS detector_test.cc engine_test.cc forwarder_test.cc piece_buffer_test.cc snapshot_transfer_test.cc state_traces_test.cc
        trim_plan_test.cc watch_hub_test.cc)

holdfast_test(holdfast_runner_test
  SOURCES embedded_runner_test.cc
  DEPS engine
  LABELS unit threaded tsan_in_ci)
