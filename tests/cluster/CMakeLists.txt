# Whole replicated clusters in one thread, with virtual time and a nasty network.
holdfast_test(holdfast_cluster_test
  SOURCES agent_test.cc central_bound_checker_test.cc cluster_recovery_test.cc gossip_simulation_test.cc
          member_deployment_test.cc member_etcd_test.cc member_inspection_test.cc member_test.cc
          region_aliases_test.cc region_faults_test.cc region_operating_test.cc region_steering_test.cc went_back_test.cc
          region_runs_test.cc standby_test.cc upgrade_test.cc whole_copies_test.cc
  DEPS check region replication sim
  LABELS model)
