holdfast_module(replication
  SOURCES cluster_recovery.cc compaction_monitor.cc detector.cc etcd_append.cc etcd_damage.cc etcd_endpoints.cc
          etcd_layout.cc etcd_monitor.cc forwarder.cc log_memory.cc log_replay.cc log_trimmer.cc member.cc
          member_follow.cc member_lead.cc member_level.cc member_status.cc member_upkeep.cc node_directory.cc
          replicated_runner.cc rollback_detector.cc router.cc saved_state.cc snapshot_schedule.cc snapshot_transfer.cc
          snapshot_worker.cc task_thread.cc trim_plan.cc
  DEPS base codec core engine journal storage
  LIBS absl::flat_hash_map fmt::fmt
  TESTS compaction_monitor_test.cc detector_test.cc etcd_endpoints_test.cc etcd_monitor_test.cc forwarder_test.cc
        log_trimmer_test.cc node_directory_test.cc rollback_detector_test.cc saved_state_test.cc
        snapshot_schedule_test.cc snapshot_transfer_test.cc state_traces_test.cc trim_plan_test.cc
  TEST_DEPS replication_testing storage_testing)
