if(NOT HOLDFAST_TESTS)
  return()
endif()
holdfast_module(orders_sim
  SOURCES judge.cc life.cc site.cc
  DEPS base orders orders_store
  LIBS fmt::fmt
  TESTS scenario_test.cc stores_test.cc
  TEST_LABELS scenario)
holdfast_program(holdfast-orders-sim SOURCES main.cc DEPS command_line orders_sim)

add_test(NAME sim.orders COMMAND holdfast-orders-sim --seeds 1000)
set_tests_properties(sim.orders PROPERTIES LABELS sim TIMEOUT 1200 COST 100)
if(HOLDFAST_PLANTED_BUGS)
  add_test(NAME sim.orders_planted COMMAND holdfast-orders-sim --planted all)
  set_tests_properties(sim.orders_planted PROPERTIES LABELS sim TIMEOUT 1200)
endif()
