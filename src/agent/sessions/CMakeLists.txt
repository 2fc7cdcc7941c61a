holdfast_module(agent_sessions
  SOURCES acquire_handler.cc connection_table.cc dead_process_releaser.cc hold_reconciler.cc hold_table.cc
          lease_handler.cc links.cc local_sessions.cc pass_through.cc pending_requests.cc policy_cache.cc
          query_handler.cc request_index.cc session_handler.cc session_lease.cc session_proxy.cc
          shared_sessions.cc state.cc subscriptions.cc timers.cc
  DEPS auth base core engine relay rights
  LIBS fmt::fmt
  TESTS connection_table_test.cc dead_process_releaser_test.cc handlers_test.cc hold_reconciler_test.cc
        hold_table_test.cc links_test.cc pending_requests_test.cc policy_cache_test.cc request_index_test.cc
        session_lease_test.cc shared_sessions_test.cc timers_test.cc)
