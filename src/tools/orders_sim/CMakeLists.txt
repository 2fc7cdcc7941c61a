if(NOT HOLDFAST_TESTS)
  return()
endif()
holdfast_module(orders_sim
  SOURCES destination_actors.cc
          invariant_checker.cc memory_store.cc money_checker.cc restore_checker.cc shop_actors.cc
          shop_checker.cc simulation.cc workload.cc
  DEPS base keyspace orders orders_store scheduler values
  LIBS fmt::fmt
  TESTS carts_test.cc destinations_test.cc item_removal_test.cc late_operations_test.cc recovery_test.cc
        refunds_test.cc relay_test.cc scenario_test.cc sold_out_test.cc source_coverage_test.cc stores_test.cc
        upgrade_test.cc
  TEST_LABELS scenario)
holdfast_program(holdfast-orders-sim SOURCES main.cc DEPS orders_sim scheduler)
