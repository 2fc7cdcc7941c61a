# Tests against the built binary only. Each file is a program on the standard library of Python.

if(TARGET holdfast)
  file(GLOB programs RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" CONFIGURE_DEPENDS "*_test.py")
  foreach(program IN LISTS programs)
    string(REGEX REPLACE "_test\.py$" "" name "${program}")
    add_test(NAME e2e.${name}
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/${program}"
                     $<TARGET_FILE:holdfast>)
    set_tests_properties(e2e.${name} PROPERTIES LABELS e2e TIMEOUT 600 COST 20)
  endforeach()
  # 20,000 sessions want the whole machine.
  set_tests_properties(e2e.cluster_sessions PROPERTIES PROCESSORS 2 LABELS "e2e;alone")
  # These take minutes; `ctest -LE chaos` leaves them out.
  set_tests_properties(e2e.chaos e2e.cluster_faults_etcd e2e.cluster_faults_links
                       e2e.cluster_faults_locks e2e.cluster_faults_nodes e2e.chaos_regions e2e.regions_faults
                       PROPERTIES LABELS "e2e;chaos" TIMEOUT 1200 COST 100)
  # These mostly wait, and have no cluster that a busy machine could upset: CI runs them beside lint.
  foreach(name IN ITEMS agent agent_sessions alerts clock directory examples examples_signals faults_restart
                        guard_http guards guards_examples guards_sql http orders_credentials orders_dynamodb redlock
                        security verbs)
    set_property(TEST e2e.${name} APPEND PROPERTY LABELS patient)
  endforeach()
  add_dependencies(tests_e2e holdfast holdfast-bench holdfast-dynamodb holdfast-orders holdfast_client_library)

  # A program of a user that knows nothing of Holdfast: hiredis only.
  add_executable(hiredis_client hiredis_client.cc)
  target_link_libraries(hiredis_client PRIVATE PkgConfig::hiredis holdfast_warnings)
  set_target_properties(hiredis_client PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
  add_dependencies(tests_e2e hiredis_client)

  # Thousands of sessions of the client library.
  add_executable(session_herd session_herd.cc)
  target_link_libraries(session_herd PRIVATE holdfast_client holdfast_warnings)
  set_target_properties(session_herd PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
  add_dependencies(tests_e2e session_herd)
endif()
