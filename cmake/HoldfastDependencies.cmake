# Every external package, with the oldest version that is tested, which is Debian 12's. environment.yml gets the newest
# ones. docs/internals/dependencies.md says what each is for.

set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)

# find_package for a version or any later one. Given the version itself, many packages would refuse a later major one.
macro(_holdfast_require package oldest)
  find_package(${package} ${ARGN} REQUIRED)
  if(${package}_VERSION AND ${package}_VERSION VERSION_LESS ${oldest})
    message(FATAL_ERROR "Holdfast needs ${package} ${oldest} or later, but found ${${package}_VERSION}. "
                        "Its environment.yml installs current libraries without root.")
  endif()
endmacro()

# What the client library needs. A project that it is a part of may have built them itself.
macro(_holdfast_find target)
  if(NOT TARGET ${target})
    _holdfast_require(${ARGN})
  endif()
endmacro()
_holdfast_find(OpenSSL::Crypto OpenSSL 3.0)
# From version 22, protobuf needs parts of Abseil that only its own config file names. Debian ships no such file, and
# gRPC's config file expects protobuf's targets to exist.
if(NOT TARGET protobuf::libprotobuf)
  find_package(Protobuf CONFIG QUIET)
endif()
_holdfast_find(protobuf::libprotobuf Protobuf 3.21)
# If RE2 has no config file, gRPC's asks pkg-config for it. On Debian 13 that is very slow, because it visits Abseil's
# modules again for every path that leads to them. A shared library needs none of their flags.
if(NOT TARGET gRPC::grpc++ AND NOT TARGET re2::re2)
  find_package(re2 CONFIG QUIET)
  find_library(HOLDFAST_RE2 libre2.so)
  if(NOT re2_FOUND AND HOLDFAST_RE2)
    add_library(re2::re2 SHARED IMPORTED)
    set_target_properties(re2::re2 PROPERTIES IMPORTED_LOCATION "${HOLDFAST_RE2}")
  endif()
endif()
_holdfast_find(gRPC::grpc++ gRPC 1.51 CONFIG)
# A newer Abseil that was built with NDEBUG lacks a function that its headers call without that macro (abseil-cpp issue
# 1624). Holdfast's own checks do not depend on it.
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.60 AND TARGET absl::synchronization)
  try_compile(HOLDFAST_ABSEIL_LINKS_WITHOUT_NDEBUG
              SOURCE_FROM_CONTENT mutex.cc "#include <absl/synchronization/mutex.h>\nint main() { absl::Mutex one; }"
              LINK_LIBRARIES absl::synchronization COMPILE_DEFINITIONS -UNDEBUG)
  if(NOT HOLDFAST_ABSEIL_LINKS_WITHOUT_NDEBUG)
    add_compile_definitions(NDEBUG)
  endif()
endif()
_holdfast_find(fmt::fmt fmt 9.1 CONFIG)
if(HOLDFAST_CLIENT_ONLY)
  return()
endif()

_holdfast_require(absl 20220623 CONFIG)
_holdfast_require(Boost 1.81 CONFIG)  # headers only
_holdfast_require(spdlog 1.10 CONFIG)
_holdfast_require(CLI11 2.1 CONFIG)
_holdfast_require(tomlplusplus 3.3 CONFIG)
_holdfast_require(yaml-cpp 0.7)
_holdfast_require(nlohmann_json 3.11 CONFIG)
find_package(Iconv REQUIRED)  # It is a part of glibc, but a conda environment has its own.
find_package(PkgConfig REQUIRED)
pkg_check_modules(prometheus REQUIRED IMPORTED_TARGET GLOBAL prometheus-cpp-core>=1.0)
pkg_search_module(lua REQUIRED IMPORTED_TARGET GLOBAL lua5.4 lua-5.4 lua)
if(NOT lua_VERSION MATCHES "^5[.]4")  # The minor versions of Lua differ in their language.
  message(FATAL_ERROR "Holdfast needs Lua 5.4, but found ${lua_VERSION}.")
endif()
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET GLOBAL jemalloc>=5.3)
# conda-forge's build has aligned_alloc only under another name, so its free would be given blocks of glibc.
include(CheckLibraryExists)
check_library_exists("${jemalloc_LINK_LIBRARIES}" __aligned_alloc "" HOLDFAST_JEMALLOC_LACKS_ALIGNED_ALLOC)
if(HOLDFAST_JEMALLOC_LACKS_ALIGNED_ALLOC)
  file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/aligned_alloc.cc" CONTENT [[
#include <malloc.h>
extern "C" void* aligned_alloc(size_t alignment, size_t size) noexcept { return memalign(alignment, size); }
]])
  add_library(holdfast_aligned_alloc OBJECT "${PROJECT_BINARY_DIR}/aligned_alloc.cc")
  target_sources(PkgConfig::jemalloc INTERFACE $<TARGET_OBJECTS:holdfast_aligned_alloc>)
endif()
pkg_check_modules(simdjson REQUIRED IMPORTED_TARGET GLOBAL simdjson>=3.0)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET GLOBAL libzstd>=1.5)
pkg_check_modules(zlib REQUIRED IMPORTED_TARGET GLOBAL zlib>=1.2)
pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET GLOBAL libnghttp2>=1.52)
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
if(HOLDFAST_SERVER_ONLY)
  return()
endif()

pkg_check_modules(libpq REQUIRED IMPORTED_TARGET GLOBAL libpq>=15)
pkg_check_modules(rocksdb REQUIRED IMPORTED_TARGET GLOBAL rocksdb>=7.8)
pkg_check_modules(curl REQUIRED IMPORTED_TARGET GLOBAL libcurl>=7.88)
if(HOLDFAST_BENCHES)
  _holdfast_require(benchmark 1.7 CONFIG)
endif()
if(HOLDFAST_TESTS)
  _holdfast_require(GTest 1.12 CONFIG)
  find_package(rapidcheck CONFIG REQUIRED)
  # Its templates use std::aligned_storage, which C++23 deprecates. clang warns where a test instantiates them.
  target_compile_options(rapidcheck INTERFACE -Wno-deprecated-declarations)
  pkg_check_modules(hiredis REQUIRED IMPORTED_TARGET GLOBAL hiredis>=0.14)
  # Its -D_FILE_OFFSET_BITS=64 changes nothing on 64 bits, but would rule out the precompiled header.
  set_target_properties(PkgConfig::hiredis PROPERTIES INTERFACE_COMPILE_OPTIONS "")
endif()
