holdfast_module(region
  SOURCES region_links.cc alarms.cc alias_recorder.cc alias_restorer.cc alias_state.cc region_router.cc member_adapters.cc
          lost_leases.cc peer_regions.cc tier_rebuilder.cc region_controller.cc steering_handler.cc domain_takeover.cc
          namespace_handler.cc recovery_handler.cc tier.cc
  DEPS base codec core engine replication
  LIBS absl::flat_hash_map fmt::fmt)
