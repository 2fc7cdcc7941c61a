# usage: cmake -DINPUT=src/service/core/HEADER -DOUTPUT=FILE -P add_part.cmake
#
# Copies a header of the core, with the lines that the trial part needs in it. "Add a part" in
# docs/internals/contributing.md lists the same files.

file(READ "${INPUT}" text)
get_filename_component(header "${INPUT}" NAME)

function(with_line file before line)
  if(NOT file STREQUAL header)
    return()
  endif()
  string(REPLACE "${before}" "${line}" changed "${text}")
  if(changed STREQUAL text)
    message(FATAL_ERROR "src/service/core/${file} has no \"${before}\" any more: see tests/trial_part")
  endif()
  set(text "${changed}" PARENT_SCOPE)
endfunction()

with_line(messages.h "#include \"service/core/sessions/messages.h\"\n"
          "#include \"service/core/sessions/messages.h\"\n#include \"tests/trial_part/messages.h\"\n")
with_line(fields.h "#include \"service/core/sessions/fields.h\"\n"
          "#include \"service/core/sessions/fields.h\"\n#include \"tests/trial_part/fields.h\"\n")
with_line(messages.h "IdentityMessages>" "IdentityMessages, TallyMessages>")
with_line(parts.h "#include \"service/core/sessions/sessions.h\"\n"
          "#include \"service/core/sessions/sessions.h\"\n#include \"tests/trial_part/tallies.h\"\n")
with_line(parts.h "  CentralQuota central{namespaces, central_pools, quota};\n"
          "  CentralQuota central{namespaces, central_pools, quota};\n  Tallies tallies;\n")
with_line(parts.h "self.run_copies)" "self.run_copies, self.tallies)")
with_line(limits.h "kFeatureLevelMax = 8" "kFeatureLevelMax = 9")
file(WRITE "${OUTPUT}" "${text}")
