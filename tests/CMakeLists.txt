# Everything that is not a unit test beside its source.

foreach(folder IN ITEMS model scenario old_logs trial_part cluster sim crash integration e2e)
  add_subdirectory(${folder})
endforeach()

foreach(script IN ITEMS check_structure check_proto check_models check_draws generate_wire install_deps run_checks
                       skipped_tests why_tests_failed)
  holdfast_command_test(lint.${script} COMMAND Python3::Interpreter scripts/${script}_test.py)
endforeach()
# This script needs packages, so it names Debian's Python. A conda environment has them too.
if(HOLDFAST_ENVIRONMENT)
  set(python_with_packages Python3::Interpreter)
endif()
holdfast_command_test(lint.check_docs COMMAND ${python_with_packages} scripts/check_docs_test.py)
holdfast_command_test(lint.select_tests COMMAND scripts/select_tests_test.py "${PROJECT_BINARY_DIR}")

foreach(language IN ITEMS python typescript go)
  holdfast_command_test(clients.${language} COMMAND clients/${language}/check test)
endforeach()

holdfast_command_test(clients.console COMMAND console/check test)

holdfast_command_test(model.formal COMMAND Python3::Interpreter scripts/check_models.py)
set_tests_properties(model.formal PROPERTIES PROCESSORS 2)
holdfast_command_test(e2e.when_not_to COMMAND Python3::Interpreter tests/when_not_to_test.py)
