holdfast_module(region
  SOURCES abroad.cc alarms.cc alias_recorder.cc alias_restorer.cc alias_state.cc border.cc courier.cc
          lost_leases.cc neighbours.cc rebuild.cc steward.cc steward_errands.cc steward_gates.cc
          steward_namespaces.cc steward_recover.cc tier.cc
  DEPS base codec core engine replication
  LIBS absl::flat_hash_map fmt::fmt)
