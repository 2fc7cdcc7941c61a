# Compiler-wide settings: optimisation per build type, sanitizers, the linker and ccache.

set(CMAKE_CXX_FLAGS_DEBUG "-O1 -g1")
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")  # The packages are stripped, and -g1 takes a tenth longer.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1 -DNDEBUG")
set(CMAKE_CXX_FLAGS_QUICK "-O0")
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

# The GCC whose standard library the programs use, and whose runtime libraries a release includes. A toolchain file for
# another processor names it instead.
if(NOT CMAKE_CROSSCOMPILING)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    set(gxx "${CMAKE_CXX_COMPILER}")
  else()
    set(gxx g++)
  endif()
  execute_process(COMMAND ${gxx} -dumpfullversion OUTPUT_VARIABLE gcc_version OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(NOT gcc_version VERSION_GREATER_EQUAL 16)
    message(FATAL_ERROR "Holdfast needs the standard library of GCC 16. Put its g++ on the PATH.")
  endif()
  set(HOLDFAST_GCC_VERSION ${gcc_version} CACHE INTERNAL "")
  set(HOLDFAST_GCC_RUNTIME "")
  foreach(name IN ITEMS libstdc++.so.6 libgcc_s.so.1)
    execute_process(COMMAND ${gxx} -print-file-name=${name} OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE)
    list(APPEND HOLDFAST_GCC_RUNTIME "${library}")
  endforeach()

  # clang would take the standard library of the distribution's g++, which can be much older than the g++ on the PATH.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    execute_process(COMMAND ${gxx} -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
    cmake_path(GET libgcc PARENT_PATH gcc_folder)
    cmake_path(NORMAL_PATH gcc_folder)
    add_compile_options("--gcc-install-dir=${gcc_folder}")
    add_link_options("--gcc-install-dir=${gcc_folder}")
  endif()
endif()

# A CMake from conda would find the libraries that it brings for itself, and mix their headers with the system's.
cmake_path(SET cmake_prefix NORMALIZE "${CMAKE_ROOT}/../..")
if(EXISTS "${cmake_prefix}/conda-meta" AND NOT EXISTS "${cmake_prefix}/bin/grpc_cpp_plugin")
  string(REGEX REPLACE "/$" "" cmake_prefix "${cmake_prefix}")
  list(APPEND CMAKE_SYSTEM_IGNORE_PREFIX_PATH "${cmake_prefix}")
endif()

# A fused multiply-add rounds differently, so the simulators would take other paths on arm64 than on x86-64.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_compile_options(-ffp-contract=off)
endif()

# Debian's Abseil includes <ciso646>, which has a #warning since C++20.
add_compile_options(-Wno-cpp)

if(HOLDFAST_LIBRARY_CHECKS)
  add_compile_definitions(_GLIBCXX_ASSERTIONS)
endif()

if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  find_program(HOLDFAST_CCACHE ccache)
  if(HOLDFAST_CCACHE)
    # Paths below the source folder are hashed relative to it, so that build folders and clones can
    # share one cache. The sloppiness is what ccache asks for to work with precompiled headers, and
    # the depend mode saves it from running the preprocessor after a miss.
    set(CMAKE_CXX_COMPILER_LAUNCHER
        env "CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
        CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime "${HOLDFAST_CCACHE}")
  endif()
endif()

find_program(HOLDFAST_LLD ld.lld)
if(HOLDFAST_LLD)
  set(CMAKE_LINKER_TYPE LLD)
endif()

if(HOLDFAST_PLANTED_BUGS)
  add_compile_definitions(HOLDFAST_PLANTED_BUGS=1)
endif()

if(HOLDFAST_SANITIZE)
  add_compile_options("-fsanitize=${HOLDFAST_SANITIZE}" -fno-sanitize-recover=all
                      -fno-omit-frame-pointer)
  add_link_options("-fsanitize=${HOLDFAST_SANITIZE}")
  if(HOLDFAST_SANITIZE MATCHES "undefined" AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    # The checks of UBSan that guard every use of a pointer make the build half as long again. Of what
    # they find, AddressSanitizer misses little: a misaligned access, or an object of the wrong type.
    add_compile_options(-fno-sanitize=alignment,function,null,pointer-overflow,vptr
                        -fsanitize-address-outline-instrumentation -gline-tables-only)
  endif()
  # Asio has a fence beside its mutexes, which ThreadSanitizer does not see; the mutexes it does.
  if(HOLDFAST_SANITIZE STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-Wno-tsan)
    # Debian's protobuf is built without it, and its classes have another layout with it.
    add_compile_options(-U__SANITIZE_THREAD__)
    # libstdc++ would derive this from that macro. Without it, shared_ptr reads its two counters in one
    # load, which ThreadSanitizer does not pair with the release of a weak_ptr, and reports a race.
    add_compile_options(-D_GLIBCXX_TSAN=1)
  endif()
endif()

if(HOLDFAST_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "HOLDFAST_FUZZ needs clang (libFuzzer): use the preset `fuzz`")
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link,address -fno-omit-frame-pointer)
  add_link_options(-fsanitize=address)
endif()
