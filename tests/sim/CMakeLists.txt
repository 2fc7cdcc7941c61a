# Simulation runs (docs/internals/simulator.md). The tests sim.first_* are in the fast tier, and all others are in
# the slow tier. A test whose name ends in a number continues with that seed.

function(simulation_test name program)
  holdfast_command_test(sim.${name} COMMAND ${program} ${ARGN} NEEDS ${program})
endfunction()

simulation_test(seeds holdfast-sim --seeds 200)
simulation_test(replay holdfast-sim --seed 12)
# The response to an earlier attempt of an acquire arrives after the lock was released.
simulation_test(late_grant holdfast-sim --seed 231)
# An outage of etcd delays a larger limit, under which the pot has refilled meanwhile.
simulation_test(late_limit holdfast-sim --seed 3731)
# A charge is capped in a limit on demand that was created again, and has forgotten its latest turn.
simulation_test(forgotten_turn holdfast-sim --seed 1729012791025)
simulation_test(seeds_201 holdfast-sim --first 201 --seeds 800)
foreach(first IN ITEMS 1001 2001 3001 4001)
  simulation_test(seeds_${first} holdfast-sim --first ${first} --seeds 1000)
endforeach()
simulation_test(regions holdfast-sim --regions --seeds 250)
# Two regions grant the same tokens in different namespaces, while a move lets two holds overlap.
simulation_test(regions_same_tokens holdfast-sim --regions --seed 718259469020)
simulation_test(agents holdfast-sim --agents --seeds 100)
simulation_test(mixed holdfast-sim --mixed --seeds 100)
# A transfer of the snapshot that a recovery wrote resumes from another node.
simulation_test(mixed_resumed_transfer holdfast-sim --mixed --seed 506442639008)
# A recovery with a wrong clock needs a floor far above the last grant, which its refusal names.
simulation_test(mixed_named_floor holdfast-sim --mixed --seed 7000000217)
simulation_test(mixed_101 holdfast-sim --mixed --first 101 --seeds 400)
simulation_test(fleet holdfast-sim --fleet --seeds 40)
simulation_test(orders holdfast-orders-sim --seeds 300)
simulation_test(orders_301 holdfast-orders-sim --first 301 --seeds 700)

# These try the seeds in planted_seeds.txt first. If one no longer catches its bug, the test searches for another,
# which is slow. After a change of behaviour, update the file by adding --record to the command of each test:
#   ./dev sim --regions --planted all --record
if(HOLDFAST_PLANTED_BUGS)
  simulation_test(first_planted holdfast-sim --planted token-per-resource)
  simulation_test(first_orders_planted holdfast-orders-sim --planted new-key)
  # The storm must cost locks, and not only connections.
  holdfast_command_test(sim.first_fleet_planted
    COMMAND bash -o pipefail -c "\"$<TARGET_FILE:holdfast-sim>\" --planted reconnect-storm | grep 'is LOST'"
    NEEDS holdfast-sim)
  simulation_test(planted holdfast-sim --planted all)
  # One of these runs replaces the disk of a node that could not load its snapshot.
  simulation_test(planted_failed_start holdfast-sim --planted snapshot-forgets-requests --rounds 5)
  simulation_test(regions_planted holdfast-sim --regions --planted all)
  simulation_test(agents_planted holdfast-sim --agents --planted all)
  simulation_test(mixed_planted holdfast-sim --mixed --planted all)
  simulation_test(orders_planted holdfast-orders-sim --planted all)
endif()

# The same seed gives the same run with every compiler, so a refactoring must leave these files unchanged.
# After a change of behaviour, write a file again with the flags of its longer test:
#   holdfast-sim --regions --trace --seeds 20 > tests/sim/traces_regions.txt
function(trace_test name file seeds program)
  list(TRANSFORM CMAKE_CROSSCOMPILING_EMULATOR REPLACE ".+" "\"\\0\" " OUTPUT_VARIABLE emulator)
  list(JOIN emulator "" emulator)
  set(print_traces "${emulator}\"$<TARGET_FILE:${program}>\" ${ARGN} --trace --seeds ${seeds}")
  holdfast_command_test(sim.${name}
    COMMAND bash -o pipefail -c "${print_traces} 2>&1 | diff <(head -n ${seeds} tests/sim/${file}) -"
    NEEDS ${program})
endfunction()

trace_test(traces traces.txt 12 holdfast-sim)
trace_test(regions_traces traces_regions.txt 20 holdfast-sim --regions)
trace_test(agents_traces traces_agents.txt 20 holdfast-sim --agents)
trace_test(mixed_traces traces_mixed.txt 20 holdfast-sim --mixed)
trace_test(fleet_traces traces_fleet.txt 10 holdfast-sim --fleet)
trace_test(orders_traces traces_orders.txt 40 holdfast-orders-sim)

# The fourth seed is the first that simulates a single server.
trace_test(first_cluster traces.txt 4 holdfast-sim)
trace_test(first_regions traces_regions.txt 3 holdfast-sim --regions)
trace_test(first_agents traces_agents.txt 3 holdfast-sim --agents)
trace_test(first_mixed traces_mixed.txt 3 holdfast-sim --mixed)
trace_test(first_fleet traces_fleet.txt 2 holdfast-sim --fleet)
trace_test(first_orders traces_orders.txt 3 holdfast-orders-sim)
