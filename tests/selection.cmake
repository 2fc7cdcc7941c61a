# Which tests each command of ./dev runs. The patterns match the beginning of a test's name. Those of
# the products and the sanitizers see only the program of a GoogleTest case, such as `core.`.

function(holdfast_pattern variable)
  list(JOIN ARGN "|" alternatives)
  set(${variable} "^(${alternatives})" PARENT_SCOPE)
endfunction()

# The slow tier has the tests that start other programs, search for long, or take long to build, and those of
# long_cases.txt. All others are in the fast tier, and so are the smoke tests and the first seeds of each simulation.
holdfast_pattern(HOLDFAST_SLOW_TESTS
  e2e clients[.] integration_ bench sim[.][a-z] crash[.] model[.] lint.check_models trial_part)
holdfast_pattern(HOLDFAST_SMOKE_TESTS e2e.smoke$ e2e.manual_readme$ e2e.dynamodb$ e2e.orders_smoke$ sim.first_)

# These tests of the slow tier take too long without optimization, or depend on the speed of the programs.
holdfast_pattern(HOLDFAST_OPTIMIZED_TESTS
  "sim[.][a-z]+_[0-9]+$" bench_capacity e2e.cluster_sessions e2e.dynamodb_limits e2e.incremental_snapshots
  e2e.quota_simulate)

# The fast tier runs this much of the long loops (tests/support/scale.h) in these GoogleTest programs. The slow test
# full.NAME runs the same cases at 100 percent.
set(HOLDFAST_FAST_PERCENT 2)
set(HOLDFAST_SCALED_TESTS admin_testing bucket check client core exec guard items keyspace membership orders_sim quota_sim sim)

# `./dev test PRODUCT`. A test that matches none of these belongs to the product locks.
set(HOLDFAST_PRODUCTS locks quota agent regions fencing clients orders dynamodb console)
holdfast_pattern(HOLDFAST_TESTS_OF_quota
  quota bucket envoy limits agent_limiter agent_quota agent_resp core[.] check[.] client[.] sim.seeds sim.planted sim.mixed
  e2e.restore e2e.quota_ e2e.agent$ e2e.agent_envoy e2e.agent_resp e2e.agent_rights e2e.reverse_proxies
  e2e.shortage_agent e2e.limiter e2e.central_ sim.central e2e.deployed_smoke e2e.deployed_plans)
holdfast_pattern(HOLDFAST_TESTS_OF_agent agent relay gossip cluster[.] sim.*agents sim.*mixed e2e.agent e2e.gossip
  e2e.restore e2e.rights_paths e2e.rotation e2e.run_once e2e.shortage_agent e2e.deployed_faults)
holdfast_pattern(HOLDFAST_TESTS_OF_regions admin region core[.] cluster[.] sim.*regions sim.*mixed e2e.*regions
  e2e.rights_paths e2e.run_once)
holdfast_pattern(HOLDFAST_TESTS_OF_fencing guard redis_locks kubernetes e2e.kubernetes e2e.guard e2e.redis_ e2e.redlock)
holdfast_pattern(HOLDFAST_TESTS_OF_clients clients[.] e2e.client_ e2e.conformance_ e2e.openapi e2e.one_address
  e2e.deployed_conformance e2e.deployed_faults e2e.guards_shared)
holdfast_pattern(HOLDFAST_TESTS_OF_orders orders aws csv sim.*orders e2e.orders e2e.manual_carts e2e.manual_.*order
  e2e.manual_stock e2e.manual_webhooks e2e.rotation e2e.shortage_stores)
holdfast_pattern(HOLDFAST_TESTS_OF_dynamodb values expression keyspace items dynamodb json http[.] e2e.dynamodb
  e2e.manual_local_dynamodb e2e.shortage_stores)
holdfast_pattern(HOLDFAST_TESTS_OF_console console[.] clients.console e2e.console e2e.inspection e2e.deployed_smoke)
# These belong to locks in addition.
holdfast_pattern(HOLDFAST_TESTS_OF_locks core[.] check[.] client[.] cluster[.] sim.seeds sim.planted redis_locks json http[.]
  sim.*mixed e2e.restore e2e.rights_paths e2e.rotation e2e.run_once e2e.conformance_cpp e2e.openapi e2e.one_address
  e2e.deployed_ admin)

# What `./dev asan` runs by default. The tests of `cluster` cover the modules
# region and agent_sessions, and the end-to-end tests cover the fronts.
holdfast_pattern(HOLDFAST_SANITIZED_TESTS
  "(base|codec|core|storage|journal|journal_testing|storage_testing|engine|replication|redis_locks|scenario|crash)[.]"
  "(agent_limiter|agent_quota|client|client_shell|console|csv|envoy|gossip|gossip_transport|json|json_reader)[.]"
  "(kubernetes|limits|quota)[.]"
  "(orders_sim|guard|cluster|relay|items|front|grpc|grpc_front|http|http_front|resp_front|dynamodb_server|integration_server)[.]"
  "e2e.(agent_resp|agent_sessions|dynamodb|guard_http|http|kubernetes_api|limiter|orders_api|orders_events|redis_commands|resp|resp_tls)$"
  "e2e.(grpc_protocol|http2)$")
