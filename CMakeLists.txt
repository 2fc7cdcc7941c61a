cmake_minimum_required(VERSION 4.4)
project(holdfast VERSION 0.4.0 LANGUAGES CXX)

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16) OR
   (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "Holdfast needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} has version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Choose another compiler with CXX.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
if(PROJECT_IS_TOP_LEVEL)
  option(HOLDFAST_CLIENT_ONLY "Build the C++ client library and nothing else" OFF)
  option(HOLDFAST_SERVER_ONLY "Build the program holdfast only, which needs fewer packages" OFF)
  option(HOLDFAST_TESTS "Build the tests" OFF)
  option(HOLDFAST_BENCHES "Build the programs of bench/" OFF)
  option(HOLDFAST_UNITY "Compile several sources at a time (HoldfastUnity.cmake)" ON)
  option(HOLDFAST_PRECOMPILE "Precompile third-party headers (HoldfastPrecompile.cmake)" ON)
  set(HOLDFAST_SEPARATE "" CACHE STRING "Modules that are compiled file by file in spite of HOLDFAST_UNITY")
  option(HOLDFAST_LIBRARY_CHECKS "Check preconditions in the standard library (_GLIBCXX_ASSERTIONS)" ON)
  option(HOLDFAST_WERROR "Treat the warnings of g++ 16 and clang 22 as errors" OFF)
  option(HOLDFAST_PLANTED_BUGS "Compile the test-only bug switches of base/planted.h" OFF)
  option(HOLDFAST_FUZZ "Build the fuzz targets (clang only)" OFF)
  set(HOLDFAST_PGO "" CACHE STRING "Profile-guided optimization: record, use or empty (HoldfastPgo.cmake)")
  set(HOLDFAST_SANITIZE "" CACHE STRING "Sanitizers: \"address,undefined\", \"thread\" or empty")
  set(HOLDFAST_ENVIRONMENT "" CACHE STRING "The conda environment in which ./dev has configured this folder")
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  include(HoldfastToolchain)
else()
  include(HoldfastEmbedded)
endif()
if(HOLDFAST_CLIENT_ONLY)
  set(HOLDFAST_TESTS OFF)
  set(HOLDFAST_PRECOMPILE OFF)
endif()
include(HoldfastDependencies)
include(HoldfastModule)
include(HoldfastProto)

if(HOLDFAST_CLIENT_ONLY)
  foreach(folder IN ITEMS src/common/base src/client/bucket proto src/client/library)
    add_subdirectory(${folder})
  endforeach()
  include(HoldfastClientLibrary)
  return()
endif()

enable_testing()

# Each folder is one library. docs/internals/repository.md is the map, and scripts/structure_rules.py says which
# folder may use which.
function(add_folders parent)
  foreach(folder IN LISTS ARGN)
    add_subdirectory(src/${parent}/${folder})
  endforeach()
endfunction()

# What the program `holdfast` needs.
add_subdirectory(proto)
add_subdirectory(src/guard)
add_folders(common base storage auth plot net tls/session tls grpc metrics http json json/reader settings cmdline
            process csv compression)
add_folders(gossip protocol transport)
add_folders(client bucket library exec connect)
add_folders(service core codec journal engine replication replication/etcd replication/peers restore rights region
                    quota redis_locks kubernetes relay limits observe api/json api console front front/grpc front/http
                    front/resp cluster server cluster/supervisor cluster/setup cluster/bootstrap)
add_folders(admin plan live)
add_folders(agent limiter quota resp envoy sessions daemon)
add_folders(tools check verify scheduler quota_sim demo demo/console demo/locks demo/quota demo/regions)
add_folders(programs holdfast)
include(HoldfastPgo)
if(HOLDFAST_SERVER_ONLY)
  return()
endif()

# The other programs.
add_folders(common fetch)
add_folders(dynamodb values expression keyspace items protocol server)
add_folders(orders core store aws api server admin)
add_folders(tools load bench orders_bench demo/orders)
add_folders(programs bench dynamodb orders launcher)

# Test doubles and simulators, which no installed program links.
add_folders(common storage/testing)
add_folders(service journal/testing replication/testing cluster/testing)
add_folders(admin testing)
add_folders(tools check/testing sim orders_sim)

include(HoldfastClientLibrary)
if(HOLDFAST_TESTS)
  add_subdirectory(tests)
endif()
if(HOLDFAST_BENCHES)
  add_subdirectory(bench)
endif()
# Below the programs that it installs.
if(TARGET holdfast)
  include(HoldfastPackage)
endif()
