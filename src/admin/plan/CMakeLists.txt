holdfast_module(admin_plan
  SOURCES certificate_planners.cc change.cc claims.cc directory.cc facts.cc founding.cc identity_copy.cc
          identity_planners.cc machine_list.cc machines_planner.cc record.cc region_planners.cc status.cc step.cc
          trial_planner.cc
  DEPS base client cluster_setup membership
  LIBS fmt::fmt nlohmann_json::nlohmann_json)
