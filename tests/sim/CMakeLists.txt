# Simulation runs (docs/internals/simulator.md). The fast tier has the first seeds of each kind and every planted
# bug. A test whose name ends in a number continues with that seed, and is in the slow tier.

function(simulation_test name program)
  holdfast_command_test(sim.${name} COMMAND ${program} ${ARGN} NEEDS ${program})
endfunction()

simulation_test(seeds holdfast-sim --seeds 200)
simulation_test(replay holdfast-sim --seed 12)
# The response to an earlier attempt of an acquire arrives after the lock was released.
simulation_test(late_grant holdfast-sim --seed 231)
# An outage of etcd delays a larger limit, under which the pot has refilled meanwhile.
simulation_test(late_limit holdfast-sim --seed 3731)
simulation_test(seeds_201 holdfast-sim --first 201 --seeds 800)
foreach(first IN ITEMS 1001 2001 3001 4001)
  simulation_test(seeds_${first} holdfast-sim --first ${first} --seeds 1000)
endforeach()
simulation_test(regions holdfast-sim --regions --seeds 250)
simulation_test(agents holdfast-sim --agents --seeds 100)
simulation_test(mixed holdfast-sim --mixed --seeds 100)
# A transfer of the snapshot that a recovery wrote resumes from another node.
simulation_test(mixed_resumed_transfer holdfast-sim --mixed --seed 506442639008)
simulation_test(mixed_101 holdfast-sim --mixed --first 101 --seeds 400)
simulation_test(orders holdfast-orders-sim --seeds 300)
# A delayed write moves the time back before which events have been removed, unless it has a condition.
simulation_test(orders_late_seal_write holdfast-orders-sim --seed 815519270023)
simulation_test(orders_301 holdfast-orders-sim --first 301 --seeds 700)

if(HOLDFAST_PLANTED_BUGS)
  simulation_test(planted holdfast-sim --planted all)
  # One of these runs replaces the disk of a node that could not load its snapshot.
  simulation_test(planted_failed_start holdfast-sim --planted snapshot-forgets-requests --rounds 5)
  simulation_test(regions_planted holdfast-sim --regions --planted all)
  simulation_test(agents_planted holdfast-sim --agents --planted all)
  simulation_test(mixed_planted holdfast-sim --mixed --planted all)
  simulation_test(orders_planted holdfast-orders-sim --planted all)
endif()

# The same seed gives the same run in every g++ build, so a refactoring must leave these files unchanged.
# After a change of behaviour, write a file again with the command of its test:
#   holdfast-sim --trace --seeds 12 > tests/sim/traces.txt
function(trace_test name file program options)
  holdfast_command_test(sim.${name}
    COMMAND bash -c "\"$<TARGET_FILE:${program}>\" --trace ${options} | diff tests/sim/${file} -"
    NEEDS ${program})
endfunction()

trace_test(traces traces.txt holdfast-sim "--seeds 12")
trace_test(regions_traces traces_regions.txt holdfast-sim "--regions --seeds 20")
trace_test(agents_traces traces_agents.txt holdfast-sim "--agents --seeds 20")
trace_test(mixed_traces traces_mixed.txt holdfast-sim "--mixed --seeds 20")
trace_test(orders_traces traces_orders.txt holdfast-orders-sim "--seeds 40")
