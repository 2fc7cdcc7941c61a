holdfast_module(agent_sessions
  SOURCES acquire.cc feeds.cc holds.cc links.cc local_sessions.cc passed.cc policies.cc processes.cc sidecar.cc
          standing.cc state.cc tenants.cc
  DEPS auth base core engine relay rights
  LIBS fmt::fmt)
