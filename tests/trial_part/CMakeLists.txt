# Builds the core with one extra part, to show what a new part requires. The lines that the part
# needs outside this folder are inserted here. "Add a part" in docs/internals/contributing.md lists the same files.
if(NOT HOLDFAST_TESTS)
  return()
endif()

set(core "${PROJECT_SOURCE_DIR}/src/service/core")

function(with_line file before line)
  file(READ "${core}/${file}" text)
  if(EXISTS "${CMAKE_CURRENT_BINARY_DIR}/service/core/${file}.next")
    file(READ "${CMAKE_CURRENT_BINARY_DIR}/service/core/${file}.next" text)
  endif()
  string(REPLACE "${before}" "${line}" changed "${text}")
  if(changed STREQUAL text)
    message(FATAL_ERROR "src/service/core/${file} has no \"${before}\" any more: see tests/trial_part")
  endif()
  file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/service/core/${file}.next" "${changed}")
endfunction()

with_line(messages.h "#include \"service/core/sessions/messages.h\"\n"
          "#include \"service/core/sessions/messages.h\"\n#include \"tests/trial_part/messages.h\"\n")
with_line(fields.h "#include \"service/core/sessions/fields.h\"\n"
          "#include \"service/core/sessions/fields.h\"\n#include \"tests/trial_part/fields.h\"\n")
with_line(messages.h "RunMessages>" "RunMessages, TallyMessages>")
with_line(parts.h "#include \"service/core/sessions/sessions.h\"\n"
          "#include \"service/core/sessions/sessions.h\"\n#include \"tests/trial_part/tallies.h\"\n")
with_line(parts.h "  CentralQuota central{namespaces, central_pools, quota};\n"
          "  CentralQuota central{namespaces, central_pools, quota};\n  Tallies tallies;\n")
with_line(parts.h "self.runs)" "self.runs, self.tallies)")
with_line(limits.h "kFeatureLevelMax = 6" "kFeatureLevelMax = 8")
foreach(file IN ITEMS messages.h fields.h parts.h limits.h)
  set(next "${CMAKE_CURRENT_BINARY_DIR}/service/core/${file}.next")
  configure_file("${next}" "${CMAKE_CURRENT_BINARY_DIR}/service/core/${file}" COPYONLY)
  file(REMOVE "${next}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${core}/${file}")
endforeach()

# This test compiles the sources of the core again, so an edit of one of them must be as quick here.
if("core" IN_LIST HOLDFAST_SEPARATE)
  list(APPEND HOLDFAST_SEPARATE trial_part)
endif()
get_target_property(sources holdfast_core SOURCES)
list(TRANSFORM sources PREPEND "${core}/")
holdfast_test(holdfast_trial_part_test
  SOURCES tallies.cc trial_part_test.cc ${sources} "${PROJECT_SOURCE_DIR}/src/service/codec/batch_codec.cc"
  DEPS base compression
  LIBS absl::btree absl::flat_hash_map absl::flat_hash_set)
target_include_directories(holdfast_trial_part_test BEFORE PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_include_directories(holdfast_trial_part_test PRIVATE "${PROJECT_SOURCE_DIR}")
