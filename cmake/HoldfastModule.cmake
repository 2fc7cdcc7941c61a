# The functions that every CMakeLists.txt of the repository is written with.
#
#   holdfast_module(<name> SOURCES a.cc ... [DEPS base core ...] [LIBS fmt::fmt ...]
#                   [TESTS a_test.cc ... [TEST_DEPS ...] [TEST_LIBS ...] [TEST_LABELS ...]])
#     Static library holdfast_<name> and, with TESTS, the test binary holdfast_<name>_test.
#   holdfast_program(<name> SOURCES ... [DEPS ...] [LIBS ...])
#     A program, put at the top of the build folder. Its allocator is jemalloc, except under a
#     sanitizer, which brings its own.
#   holdfast_fuzzer(<name> SOURCES ... [DEPS ...] [LIBS ...])
#     A libFuzzer program, built only with HOLDFAST_FUZZ, below `fuzz/` of the build folder.
#
# DEPS are names of our modules, LIBS are external targets. HoldfastTests.cmake has the functions for
# other tests, and the labels.

include(HoldfastPrecompile)
include(HoldfastTests)
include(HoldfastUnity)

# They become parts of the shared client library (HoldfastClientLibrary.cmake).
set(HOLDFAST_CLIENT_MODULES base bucket client)
set(HOLDFAST_CLIENT_PROPERTIES POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden
                               VISIBILITY_INLINES_HIDDEN ON)
# It does not log: HOLDFAST_CLIENT_ONLY leaves them out.
set(HOLDFAST_NOT_FOR_CLIENT log.cc spdlog::spdlog)

# The code is free of warnings with the compilers and libraries of CI. Those of others must not stop a user's build.
set(compiler "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION} ${CMAKE_SYSTEM_PROCESSOR}")
if(HOLDFAST_ENVIRONMENT OR NOT compiler MATCHES "^(GNU 16[.].* x86_64$|Clang 22[.])")
  set(HOLDFAST_WERROR OFF)
endif()

add_library(holdfast_warnings INTERFACE)
target_compile_options(
  holdfast_warnings
  INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wnon-virtual-dtor -Wold-style-cast
            -Wimplicit-fallthrough -Wswitch-enum $<$<BOOL:${HOLDFAST_WERROR}>:-Werror>
            # base/status_macros.h uses __COUNTER__, which every compiler has.
            $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>
            # libstdc++ asks for loops to be unrolled, which clang cannot always do.
            $<$<CXX_COMPILER_ID:Clang>:-Wno-pass-failed>
            # g++ at -O1 takes moved variants within variants for uninitialised.
            $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

function(_holdfast_configure target visibility)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "DEPS;LIBS")
  target_include_directories(${target} ${visibility} "${PROJECT_SOURCE_DIR}/src")
  if(IS_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}/include")
    target_include_directories(${target} ${visibility} "${CMAKE_CURRENT_SOURCE_DIR}/include")
  endif()
  list(TRANSFORM arg_DEPS PREPEND holdfast_)
  target_link_libraries(${target} ${visibility} ${arg_DEPS} ${arg_LIBS})
  target_link_libraries(${target} PRIVATE $<BUILD_INTERFACE:holdfast_warnings>)
endfunction()

# Picks the precompiled header of a module or a program by the modules and libraries in ARGN.
function(_holdfast_precompile_for target)
  if("${ARGN}" MATCHES "proto|stubs|gRPC")
    holdfast_precompile(${target} grpc)
  else()
    holdfast_precompile(${target} std)
  endif()
endfunction()

function(_holdfast_require_sources function)
  if(NOT ARGN)
    message(FATAL_ERROR "${function}: SOURCES is missing")
  endif()
endfunction()

function(holdfast_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" ""
                        "SOURCES;DEPS;LIBS;TESTS;TEST_DEPS;TEST_LIBS;TEST_LABELS")
  if(arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "holdfast_module(${name}): what is ${arg_UNPARSED_ARGUMENTS}?")
  endif()
  _holdfast_require_sources("holdfast_module(${name})" ${arg_SOURCES})
  if(HOLDFAST_CLIENT_ONLY)
    list(REMOVE_ITEM arg_SOURCES ${HOLDFAST_NOT_FOR_CLIENT})
    list(REMOVE_ITEM arg_LIBS ${HOLDFAST_NOT_FOR_CLIENT})
  endif()
  add_library(holdfast_${name} STATIC ${arg_SOURCES})
  holdfast_unite(holdfast_${name} ${arg_SOURCES})
  _holdfast_configure(holdfast_${name} PUBLIC DEPS ${arg_DEPS} LIBS ${arg_LIBS})
  if(name IN_LIST HOLDFAST_CLIENT_MODULES)
    set_target_properties(holdfast_${name} PROPERTIES ${HOLDFAST_CLIENT_PROPERTIES})
  else()
    _holdfast_precompile_for(holdfast_${name} ${arg_DEPS} ${arg_LIBS})
  endif()
  if(arg_TESTS)
    holdfast_test(holdfast_${name}_test SOURCES ${arg_TESTS} DEPS ${name} ${arg_TEST_DEPS}
                  LIBS ${arg_TEST_LIBS} LABELS ${arg_TEST_LABELS})
  endif()
endfunction()

if(NOT HOLDFAST_CLIENT_ONLY)
  set(commit_source "${PROJECT_BINARY_DIR}/commit.cc")
  add_custom_target(holdfast_find_commit
    COMMAND "${CMAKE_COMMAND}" "-DSOURCE_DIR=${PROJECT_SOURCE_DIR}" "-DOUTPUT=${commit_source}"
            -P "${CMAKE_CURRENT_LIST_DIR}/HoldfastCommit.cmake"
    BYPRODUCTS "${commit_source}"
    COMMENT "Looking up the commit"
    VERBATIM)
  add_library(holdfast_commit OBJECT "${commit_source}")
endif()

function(holdfast_program name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS;LIBS")
  if(arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "holdfast_program(${name}): what is ${arg_UNPARSED_ARGUMENTS}?")
  endif()
  _holdfast_require_sources("holdfast_program(${name})" ${arg_SOURCES})
  add_executable(${name} ${arg_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
  holdfast_unite(${name} ${arg_SOURCES})
  _holdfast_configure(${name} PRIVATE DEPS commit ${arg_DEPS} LIBS ${arg_LIBS})
  _holdfast_precompile_for(${name} ${arg_DEPS} ${arg_LIBS})
  if(NOT HOLDFAST_SANITIZE AND NOT HOLDFAST_FUZZ)
    target_link_libraries(${name} PRIVATE PkgConfig::jemalloc)
  endif()
endfunction()

if(HOLDFAST_FUZZ)
  add_custom_target(fuzzers)
endif()

function(holdfast_fuzzer name)
  if(NOT HOLDFAST_FUZZ)
    return()
  endif()
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS;LIBS")
  _holdfast_require_sources("holdfast_fuzzer(${name})" ${arg_SOURCES})
  add_executable(${name} ${arg_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/fuzz")
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  _holdfast_configure(${name} PRIVATE DEPS ${arg_DEPS} LIBS ${arg_LIBS})
  add_dependencies(fuzzers ${name})
endfunction()
