holdfast_module(sim
  SOURCES agent_site.cc agents_run.cc balancer.cc client.cc client_log.cc cluster.cc cluster_etcd.cc copy_checker.cc gossip_simulation.cc disaster.cc
          faults.cc multi_region.cc regions_run.cc region_node.cc gossip_run.cc key_load.cc load.cc lock_load.cc
          lock_probe.cc deployment.cc exemptions.cc mixed_admin.cc mixed_locks.cc mixed_plan.cc mixed_run.cc
          recovery_operator.cc state_loss.cc node.cc quota_agent.cc quota_load.cc quota_limit_checker.cc run.cc server.cc region_client.cc region_jobs.cc
          translate.cc worker.cc central_bound_checker.cc central_caller.cc limit_catalog.cc limits_load.cc
          identity_load.cc fleet_holder.cc fleet_run.cc level_checker.cc rolling_upgrade.cc
          hold_checker.cc job_load.cc lease_load.cc local_caller.cc sharing.cc snapshot_checker.cc take_checker.cc
  DEPS agent_limiter agent_sessions base bucket check client core engine gossip journal quota quota_sim redis_locks region
       auth relay rights replication replication_testing scheduler storage_testing
  TESTS central_property_test.cc hold_checker_test.cc level_checker_test.cc
  TEST_DEPS check_testing)

holdfast_program(holdfast-sim SOURCES main.cc DEPS sim
                 LIBS fmt::fmt nlohmann_json::nlohmann_json)
