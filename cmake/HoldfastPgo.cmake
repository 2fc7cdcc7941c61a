# Profile-guided optimization of the modules that a request passes through. `./dev release` builds twice in one folder:
# with HOLDFAST_PGO=record, and after scripts/train_profile.py with HOLDFAST_PGO=use. Only these modules are
# compiled again, which keeps the cost well below that of a second build.

set(HOLDFAST_PGO_MODULES
    api api_json auth base codec core engine front grpc grpc_front http http_front journal json json_reader limits net
    observe proto resp_front rights tls_session)

if(NOT HOLDFAST_PGO MATCHES "^(|record|use)$")
  message(FATAL_ERROR "HOLDFAST_PGO must be record, use or empty")
elseif(HOLDFAST_PGO AND NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  message(FATAL_ERROR "HOLDFAST_PGO needs g++")
endif()

foreach(module IN LISTS HOLDFAST_PGO_MODULES)
  if(HOLDFAST_PGO STREQUAL "record")
    target_compile_options(holdfast_${module} PRIVATE -fprofile-generate -fprofile-update=atomic)
    target_link_options(holdfast_${module} INTERFACE -fprofile-generate)
  elseif(HOLDFAST_PGO STREQUAL "use")
    # Functions that the training did not run are optimized as without a profile. The first build has shown the real
    # warnings. Those that depend on the counters are false, and would differ from run to run.
    target_compile_options(holdfast_${module} PRIVATE -fprofile-use -fprofile-partial-training -fprofile-correction -w)
  endif()
endforeach()

if(HOLDFAST_PGO STREQUAL "use")
  # simdjson's `#pragma GCC pop_options` would restore the options of a precompiled header, which has no profile.
  set_target_properties(holdfast_api_json holdfast_http_front holdfast_json_reader
                        PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  # This puts all hot functions next to each other. GNU's linker does that by itself.
  if(HOLDFAST_LLD)
    target_link_options(holdfast_base INTERFACE $<BUILD_INTERFACE:LINKER:-z,keep-text-section-prefix>)
  endif()
endif()
