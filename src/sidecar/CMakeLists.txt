holdfast_module(sidecar
  SOURCES acquire.cc feeds.cc holds.cc links.cc local_sessions.cc passed.cc policies.cc processes.cc sidecar.cc
          standing.cc state.cc tenants.cc
  DEPS auth base codec core engine relay
  LIBS fmt::fmt)
