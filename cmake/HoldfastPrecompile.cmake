# holdfast_precompile(<target> <header set> [<optimization>]): with HOLDFAST_PRECOMPILE, lets a target
# start from a precompiled header that all similar targets share.
#
# Only third-party headers are precompiled, so that a change of ours never recompiles everything.
# g++ accepts a precompiled header only under the optimization level that it was built with, so there
# is one for each pair of header set and <optimization>. That is a flag such as -O0; the default is
# the level of the build type.

set(HOLDFAST_HEADERS_std
    <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <deque> <filesystem> <functional>
    <map> <memory> <mutex> <optional> <set> <string> <thread> <unordered_map> <variant> <vector>
    <absl/container/btree_map.h> <absl/container/btree_set.h> <absl/container/flat_hash_map.h> <fmt/format.h>)
set(HOLDFAST_HEADERS_grpc ${HOLDFAST_HEADERS_std} <grpcpp/grpcpp.h> <grpcpp/impl/codegen/proto_utils.h>
    <google/protobuf/duration.pb.h> <google/protobuf/timestamp.pb.h> <google/protobuf/map_field.h>)
set(HOLDFAST_HEADERS_test ${HOLDFAST_HEADERS_std} <gmock/gmock.h> <gtest/gtest.h>)

function(holdfast_precompile target headers)
  if(NOT HOLDFAST_PRECOMPILE)
    return()
  endif()
  set(shared holdfast_precompiled_${headers}${ARGN})
  if(NOT TARGET ${shared})
    file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/empty.cc" CONTENT "")
    add_library(${shared} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/empty.cc")
    target_compile_options(${shared} PRIVATE -pthread -Wpedantic ${ARGN})
    target_link_libraries(${shared} PRIVATE fmt::fmt $<$<STREQUAL:${headers},test>:GTest::gmock>)
    target_precompile_headers(${shared} PRIVATE ${HOLDFAST_HEADERS_${headers}})
  endif()
  # The macros that these flags and fmt define must be the same as in the precompiled header.
  target_compile_options(${target} PRIVATE -pthread -Wpedantic ${ARGN})
  target_link_libraries(${target} PRIVATE fmt::fmt)
  target_precompile_headers(${target} REUSE_FROM ${shared})
  # clang 22 can lose the virtual functions of std::format, with which GoogleTest prints durations, and the test then
  # fails to link. It keeps them if a vtable is the first thing that a file uses after the precompiled header.
  if(headers STREQUAL "test" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/first_vtable.h" CONTENT
         "struct FirstVtable { virtual ~FirstVtable() = default; };\ninline FirstVtable first_vtable;\n")
    target_compile_options(${target} PRIVATE "SHELL:-Xclang -include -Xclang '${PROJECT_BINARY_DIR}/first_vtable.h'")
  endif()
endfunction()
