# Tests against the built programs only. Each file is a Python program.

# A program of a user that knows nothing of Holdfast: hiredis only.
add_executable(hiredis_client locks/hiredis_client.cc)
target_link_libraries(hiredis_client PRIVATE PkgConfig::hiredis holdfast_warnings)

# Thousands of sessions of the client library.
add_executable(session_herd cluster/session_herd.cc)
target_link_libraries(session_herd PRIVATE holdfast_client holdfast_warnings)

# Prints the tables of the API.
add_executable(api_table combined/api_table.cc)
target_link_libraries(api_table PRIVATE holdfast_api holdfast_http_front holdfast_redis_locks nlohmann_json::nlohmann_json
                                        holdfast_warnings)

# Runs the C++ library in the conformance suite. It takes far longer to optimize than to run.
add_executable(conformance_driver ../../clients/conformance/cpp/driver.cc)
target_link_libraries(conformance_driver PRIVATE holdfast_connect nlohmann_json::nlohmann_json holdfast_warnings)
target_compile_options(conformance_driver PRIVATE -O0)

set_target_properties(api_table conformance_driver hiredis_client session_herd
                      PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

set(needed_by_bench_deployed echo_server etcd_locks)
set(needed_by_resp_clients hiredis_client)
set(needed_by_cluster_sessions session_herd)
set(needed_by_rights_paths api_table)
set(needed_by_openapi api_table)
set(needed_by_conformance_cpp conformance_driver)
set(needed_by_deployed_conformance_cpp conformance_driver)
set(needed_by_deployed_faults_proxy conformance_driver)
set(needed_by_deployed_faults_tcp conformance_driver)
set(needed_by_chart_founding holdfast-launcher)
set(needed_by_chart_pods holdfast-launcher)
set(needed_by_chart_rollouts holdfast-launcher)
set(needed_by_compose holdfast-launcher)
set(needed_by_image holdfast-launcher)
set(needed_by_release holdfast-launcher)
set(needed_by_tarball holdfast-launcher)

# etcd 3.5 is the default. These tests run a second time with Debian 12's etcd 3.4, as e2e.NAME_etcd34.
set(also_on_etcd_3_4 cluster cluster_access cluster_went_back manual_external_etcd)

function(e2e_test name)
  set(needs holdfast holdfast-dynamodb holdfast-orders ${needed_by_${name}})
  if(NOT "e2e.${name}" MATCHES "${HOLDFAST_SMOKE_TESTS}")
    list(APPEND needs holdfast-bench)
  endif()
  holdfast_command_test(e2e.${name} COMMAND ${ARGN} NEEDS ${needs})
  set_tests_properties(e2e.${name} PROPERTIES ENVIRONMENT "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}")
  if(name IN_LIST also_on_etcd_3_4)
    e2e_test(${name}_etcd34 ${ARGN})
    set_property(TEST e2e.${name}_etcd34 APPEND PROPERTY ENVIRONMENT HOLDFAST_ETCD=3.4)
  endif()
endfunction()

file(GLOB programs RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "*/*_test.py")
if(NOT HOLDFAST_BENCHES)
  list(FILTER programs EXCLUDE REGEX "/bench_deployed_test[.]py$")  # It needs programs of bench/.
endif()
foreach(program IN LISTS programs)
  string(REGEX REPLACE ".*/(.*)_test\\.py$" "\\1" name "${program}")
  e2e_test(${name} Python3::Interpreter tests/e2e/${program} $<TARGET_FILE:holdfast>)
endforeach()

# The commands of these pages of the manual are run as they are written.
file(GLOB pages RELATIVE "${PROJECT_SOURCE_DIR}" CONFIGURE_DEPENDS
     "${PROJECT_SOURCE_DIR}/docs/start/*.md" "${PROJECT_SOURCE_DIR}/docs/guides/*.md")
list(REMOVE_ITEM pages docs/guides/testing.md)  # e2e.client_testing_guide runs it, with the libraries installed.
foreach(page IN LISTS pages ITEMS README.md docs/operating/cluster.md docs/operating/orders-recovery.md
                                  docs/operating/external-etcd.md docs/operating/secure-setup.md
                                  docs/operating/regions.md)
  get_filename_component(name "${page}" NAME_WE)
  string(REPLACE "-" "_" name "${name}")
  string(TOLOWER "${name}" name)
  e2e_test(manual_${name} Python3::Interpreter tests/e2e/manual/run_page.py $<TARGET_FILE:holdfast> ${page})
endforeach()

# 20,000 sessions need the whole machine, and so do the load of the soak and the floods of connections.
set_tests_properties(e2e.cluster_sessions e2e.own_etcd_soak e2e.unauthenticated_flood PROPERTIES RUN_SERIAL ON)
# Each of these runs several clusters at once, whose clients have short TTLs.
foreach(name IN ITEMS conformance_cpp conformance_go conformance_python conformance_typescript faults_proxy faults_tcp)
  set_tests_properties(e2e.deployed_${name} PROPERTIES RUN_SERIAL ON)
endforeach()
