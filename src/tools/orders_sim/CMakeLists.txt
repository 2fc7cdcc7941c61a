if(NOT HOLDFAST_TESTS)
  return()
endif()
holdfast_module(orders_sim
  SOURCES invariant_checker.cc simulation.cc memory_store.cc
  DEPS base keyspace orders orders_store scheduler values
  LIBS fmt::fmt
  TESTS scenario_test.cc stores_test.cc
  TEST_LABELS scenario)
holdfast_program(holdfast-orders-sim SOURCES main.cc DEPS orders_sim scheduler)
