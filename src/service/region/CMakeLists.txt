holdfast_module(region
  SOURCES admin_queue.cc alarms.cc alias_handler.cc alias_recorder.cc alias_restorer.cc alias_state.cc
          domain_handover.cc domain_takeover.cc domain_validity.cc lost_leases.cc member_adapters.cc
          namespace_handler.cc peer_regions.cc recovery_handler.cc region_controller.cc region_links.cc
          region_router.cc renewer.cc run_sender.cc steering_handler.cc tier.cc tier_cache.cc tier_membership.cc
          succession.cc tier_rebuilder.cc token_raiser.cc
  DEPS base codec core engine replication
  LIBS absl::flat_hash_map fmt::fmt
  TESTS admin_test.cc ownership_test.cc region_links_test.cc renewal_test.cc succession_test.cc
        takeover_decision_test.cc tier_test.cc
  TEST_DEPS replication_testing
  TEST_LIBS absl::strings)
