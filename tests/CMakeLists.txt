# Everything that is not a unit test beside its source.

function(holdfast_script_test name label)
  add_test(NAME ${label}.${name} COMMAND ${ARGN} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
  set_tests_properties(${label}.${name} PROPERTIES LABELS ${label} TIMEOUT 300)
endfunction()

foreach(folder IN ITEMS support model scenario trial_part cluster sim crash integration e2e)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()

holdfast_script_test(check_structure lint Python3::Interpreter scripts/check_structure_test.py)
holdfast_script_test(check_proto lint Python3::Interpreter scripts/check_proto_test.py)
holdfast_script_test(faults_page lint Python3::Interpreter tests/faults_page_test.py)
holdfast_script_test(check_models lint Python3::Interpreter scripts/check_models_test.py)
holdfast_script_test(why_tests_failed lint Python3::Interpreter scripts/why_tests_failed_test.py)
holdfast_script_test(formal model Python3::Interpreter scripts/check_models.py)
set_tests_properties(model.formal PROPERTIES PROCESSORS 2)
holdfast_script_test(when_not_to e2e Python3::Interpreter tests/when_not_to_test.py)
if(TARGET holdfast)
  holdfast_script_test(readme e2e Python3::Interpreter tests/readme_test.py $<TARGET_FILE:holdfast>)
endif()
