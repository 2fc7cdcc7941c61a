holdfast_module(agent_sessions
  SOURCES acquire_handler.cc subscriptions.cc hold_reconciler.cc links.cc local_sessions.cc pass_through.cc policy_cache.cc connection_table.cc session_proxy.cc
          session_lease.cc state.cc shared_sessions.cc
  DEPS auth base core engine relay rights
  LIBS fmt::fmt)
