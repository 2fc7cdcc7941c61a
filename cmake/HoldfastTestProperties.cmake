# Gives tests their properties. Both CMake and ctest read this file, because the cases of a GoogleTest program are
# known only when ctest runs.

if(COMMAND holdfast_describe_tests)
  return()
endif()

include("${CMAKE_CURRENT_LIST_DIR}/../tests/selection.cmake")

file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/../tests/durations.txt" lines REGEX "^[0-9]")
foreach(line IN LISTS lines)
  string(REGEX MATCH "^([0-9]+) (.+)" line "${line}")
  set("seconds_of_${CMAKE_MATCH_2}" ${CMAKE_MATCH_1})
endforeach()
file(STRINGS "${CMAKE_CURRENT_LIST_DIR}/../tests/long_cases.txt" long_cases REGEX "^[^#]")
foreach(case IN LISTS long_cases)
  set("is_long_${case}" ON)
endforeach()

# Gives the tests in ARGN the `labels` and their tier. Their COST is the seconds that tests/durations.txt records, so
# that ctest starts the long ones first. ./dev builds the files in `programs` before it runs one of the tests.
function(holdfast_describe_tests labels programs)
  foreach(test IN LISTS ARGN)
    if(test MATCHES "${HOLDFAST_OPTIMIZED_TESTS}")
      set(tier slow long optimized)
    elseif(DEFINED "is_long_${test}" OR test MATCHES "^full[.]")
      set(tier slow long)
    elseif(test MATCHES "${HOLDFAST_SLOW_TESTS}" AND NOT test MATCHES "${HOLDFAST_SMOKE_TESTS}")
      set(tier slow)
    else()
      set(tier fast)
    endif()
    set(recorded "seconds_of_${test}")
    set(cost "")
    if(DEFINED "${recorded}")
      set(cost COST ${${recorded}})
    endif()
    set_tests_properties("${test}" PROPERTIES LABELS "${labels};${tier}" REQUIRED_FILES "${programs}" ${cost})
  endforeach()
endfunction()

# Appends to the list `result` the cases that a source defines, as GoogleTest names them. The values of a parameter are
# known only to the program, so such a name ends before the value.
function(_holdfast_read_cases source result)
  set(word "[A-Za-z0-9_]+")
  file(READ "${source}" text)
  string(REGEX MATCHALL "\n(TEST|TEST_F|TEST_P|RC_GTEST_PROP)\\([ \n]*${word},[ \n]*${word}" found "${text}")
  string(REGEX REPLACE "\n${word}\\([ \n]*(${word}),[ \n]*(${word})" "\\1.\\2" found "${found}")
  string(REGEX MATCHALL "\nINSTANTIATE_TEST_SUITE_P\\([ \n]*${word},[ \n]*${word}" instances "${text}")
  foreach(instance IN LISTS instances)
    string(REGEX MATCH "(${word}),[ \n]*(${word})" instance "${instance}")
    list(TRANSFORM found REPLACE "^${CMAKE_MATCH_2}[.].*" "${CMAKE_MATCH_1}/\\0/")
  endforeach()
  set(${result} ${${result}} ${found} PARENT_SCOPE)
endfunction()

# Adds the cases of a GoogleTest program to ctest. `discovery` is the script that gtest_discover_tests has written for
# it. While scripts/select_tests.py decides what to build, the program may be missing, out of date or broken. It is
# not run then, and its cases are those that it listed last and those in its sources.
function(holdfast_add_cases prefix program discovery sources labels)
  # The script writes its list in pieces, and trusts any list that is newer than the program. So runs of ctest that
  # overlap must wait for each other here, and a list is dropped if the run that was writing it has been interrupted.
  string(REGEX REPLACE "_include[.]cmake$" "_tests.cmake" last_discovered "${discovery}")
  set(unfinished "${last_discovered}.unfinished")
  file(LOCK "${last_discovered}.lock" GUARD FUNCTION)
  if(EXISTS "${unfinished}")
    file(REMOVE "${last_discovered}" "${unfinished}")
  endif()

  set(cases "")
  if(DEFINED ENV{HOLDFAST_LIST_UNBUILT_TESTS})
    include("${last_discovered}" OPTIONAL)
    set(unbuilt "")
    foreach(source IN LISTS sources)
      _holdfast_read_cases("${source}" unbuilt)
    endforeach()
    list(TRANSFORM unbuilt PREPEND "${prefix}.")
    # The list of long cases also has the values of their parameters.
    list(FILTER long_cases INCLUDE REGEX "^${prefix}[.].*/")
    list(APPEND unbuilt ${long_cases})
    list(REMOVE_ITEM unbuilt ${cases})
    foreach(case IN LISTS unbuilt)
      add_test("${case}" "${program}")
    endforeach()
    list(APPEND cases ${unbuilt})
  elseif(EXISTS "${program}")
    file(TOUCH "${unfinished}")
    include("${discovery}")
    file(REMOVE "${unfinished}")
  endif()
  holdfast_describe_tests("${labels};case" "${program}" ${cases})
endfunction()
