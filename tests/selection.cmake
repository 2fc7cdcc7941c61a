# Which tests each command of ./dev runs. The patterns match a test's name; of a GoogleTest case they
# see only the part up to the first point, such as `core.`.

function(holdfast_pattern variable)
  list(JOIN ARGN "|" alternatives)
  set(${variable} "^(${alternatives})" PARENT_SCOPE)
endfunction()

# The slow tier has the tests that start other programs or search for minutes. All others are in the
# fast tier, and so is one smoke test for each program.
holdfast_pattern(HOLDFAST_SLOW_TESTS
  e2e clients[.] integration_ bench_ model.formal lint.check_models "sim\\..*_[0-9]+$")
holdfast_pattern(HOLDFAST_SMOKE_TESTS e2e.manual_readme$ e2e.bench_program$ e2e.dynamodb$ e2e.orders_smoke$)

# `./dev test PRODUCT`. A test that matches none of these belongs to the product locks.
set(HOLDFAST_PRODUCTS locks quota agent regions fencing clients orders dynamodb console)
holdfast_pattern(HOLDFAST_TESTS_OF_quota
  quota bucket envoy limits agent_limiter agent_quota agent_resp core[.] check[.] client[.] sim.seeds sim.planted sim.mixed
  e2e.restore e2e.quota_ e2e.agent$ e2e.agent_envoy e2e.agent_resp e2e.agent_rights e2e.reverse_proxies
  e2e.shortage_agent e2e.limiter e2e.central_ sim.central e2e.deployed_smoke e2e.deployed_plans
  e2e.cluster_plans_level)
holdfast_pattern(HOLDFAST_TESTS_OF_agent agent relay gossip cluster[.] sim.agents sim.mixed e2e.agent e2e.gossip
  e2e.restore e2e.rights_paths e2e.rotation e2e.run_once e2e.shortage_agent e2e.deployed_faults)
holdfast_pattern(HOLDFAST_TESTS_OF_regions region core[.] cluster[.] sim.regions sim.mixed e2e.*regions
  e2e.rights_paths e2e.run_once)
holdfast_pattern(HOLDFAST_TESTS_OF_fencing guard redis_locks kubernetes e2e.kubernetes e2e.guard e2e.redis_ e2e.redlock)
holdfast_pattern(HOLDFAST_TESTS_OF_clients clients[.] e2e.client_ e2e.conformance_ e2e.openapi e2e.one_address
  e2e.deployed_conformance e2e.deployed_faults e2e.guards_shared)
holdfast_pattern(HOLDFAST_TESTS_OF_orders orders aws csv sim.orders e2e.orders e2e.manual_carts e2e.manual_.*order
  e2e.manual_stock e2e.manual_webhooks e2e.rotation e2e.shortage_stores)
holdfast_pattern(HOLDFAST_TESTS_OF_dynamodb values expression keyspace items dynamodb json http[.] e2e.dynamodb
  e2e.manual_local_dynamodb e2e.shortage_stores)
holdfast_pattern(HOLDFAST_TESTS_OF_console console[.] clients.console e2e.console e2e.inspection e2e.deployed_smoke)
# These belong to locks in addition.
holdfast_pattern(HOLDFAST_TESTS_OF_locks core[.] check[.] client[.] cluster[.] sim.seeds sim.planted redis_locks json http[.]
  sim.mixed e2e.restore e2e.rights_paths e2e.rotation e2e.run_once e2e.conformance_cpp e2e.openapi e2e.one_address
  e2e.deployed_)

# What `./dev asan` runs by default. The tests of `cluster` cover the modules
# region and agent_sessions, and the end-to-end tests cover the fronts.
holdfast_pattern(HOLDFAST_SANITIZED_TESTS
  "(base|codec|core|storage|journal|journal_testing|storage_testing|engine|replication|redis_locks|scenario|crash)[.]"
  "(agent_limiter|agent_quota|client|client_shell|console|csv|envoy|gossip|gossip_transport|json|json_reader)[.]"
  "(kubernetes|limits|quota)[.]"
  "(orders_sim|guard|cluster|relay|items|front|grpc|grpc_front|http|http_front|resp_front|dynamodb_server|integration_server)[.]"
  "e2e.(agent_resp|agent_sessions|dynamodb|guard_http|http|kubernetes_api|limiter|orders_api|orders_events|redis_commands|resp|resp_tls)$")
