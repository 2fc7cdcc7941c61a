# holdfast_describe_tests(<labels> <test>...): gives tests their labels, and as their COST the seconds
# that tests/durations.txt records, so that ctest starts the long ones first. Both CMake and ctest read
# this file. A recorded test that does not wait for other programs gets the label `heavy` in addition.

if(NOT COMMAND holdfast_describe_tests)
  file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/../tests/durations.txt" lines REGEX "^[0-9]")
  foreach(line IN LISTS lines)
    string(REGEX MATCH "^([0-9]+) (.+)" line "${line}")
    set("seconds_of_${CMAKE_MATCH_2}" ${CMAKE_MATCH_1})
  endforeach()
endif()

function(holdfast_describe_tests labels)
  foreach(test IN LISTS ARGN)
    set_tests_properties("${test}" PROPERTIES LABELS "${labels}")
    set(recorded "seconds_of_${test}")
    if(DEFINED "${recorded}")
      set_tests_properties("${test}" PROPERTIES COST ${${recorded}})
      if(NOT labels MATCHES "e2e|integration")
        set_tests_properties("${test}" PROPERTIES LABELS "${labels};heavy")
      endif()
    endif()
  endforeach()
endfunction()
