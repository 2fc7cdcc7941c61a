# Simulated lives of whole clusters and servers (docs/SIMULATOR.md).
if(TARGET holdfast-sim)
  add_test(NAME sim.seeds COMMAND holdfast-sim --seeds 5000 --json "${PROJECT_BINARY_DIR}/sim.json")
  # The longest test of all begins first, or others would end long before it.
  set_tests_properties(sim.seeds PROPERTIES LABELS sim TIMEOUT 2400 COST 300)
  # The same seed gives the same life in every build. After a change of behaviour:
  # holdfast-sim --trace --seeds 12 > tests/sim/traces.txt
  add_test(NAME sim.traces
           COMMAND bash -c "\"$<TARGET_FILE:holdfast-sim>\" --trace --seeds 12 | diff traces.txt -"
           WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(sim.traces PROPERTIES LABELS sim TIMEOUT 600)
  # 5,000 of these take seven minutes of a core: `./dev sim --regions --seeds 5000 --jobs 2`.
  add_test(NAME sim.regions COMMAND holdfast-sim --regions --seeds 250)
  set_tests_properties(sim.regions PROPERTIES LABELS sim TIMEOUT 1200)
  # 1,000 members take a minute: `./dev sim --members 1000`. Smaller companies are in tests/cluster.
  add_test(NAME sim.agents COMMAND holdfast-sim --agents --seeds 100)
  set_tests_properties(sim.agents PROPERTIES LABELS sim TIMEOUT 1200)
  if(HOLDFAST_PLANTED_BUGS)
    add_test(NAME sim.planted COMMAND holdfast-sim --planted all)
    add_test(NAME sim.regions_planted COMMAND holdfast-sim --regions --planted all)
    add_test(NAME sim.agents_planted COMMAND holdfast-sim --agents --planted all)
    set_tests_properties(sim.planted sim.regions_planted sim.agents_planted PROPERTIES LABELS sim TIMEOUT 1200)
  endif()
endif()
