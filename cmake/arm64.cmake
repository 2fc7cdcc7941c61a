# The toolchain file for cross-building for arm64, with what scripts/install_arm64_system.sh has installed. It uses
# clang with GCC's standard library, because no GCC 16 for arm64 is packaged that runs on Debian 12.

cmake_path(SET system NORMALIZE "${CMAKE_CURRENT_LIST_DIR}/../build/arm64-system")
set(CMAKE_SYSROOT "${system}/root")
file(GLOB gcc_folder "${system}/gcc/lib/gcc/aarch64-conda-linux-gnu/*")
if(NOT gcc_folder OR NOT EXISTS "${CMAKE_SYSROOT}/installed")
  message(FATAL_ERROR "Run scripts/install_arm64_system.sh first.")
endif()

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CXX_FLAGS_INIT "\"--gcc-install-dir=${gcc_folder}\"")
set(CMAKE_LINKER_TYPE LLD)
set(CMAKE_STRIP aarch64-linux-gnu-strip CACHE FILEPATH "")
set(CMAKE_CROSSCOMPILING_EMULATOR "${system}/qemu/qemu-aarch64" -L "${CMAKE_SYSROOT}")

# Code generators run on this machine, and everything else comes from the root.
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} "${CMAKE_SYSROOT}")
set(ENV{PKG_CONFIG_LIBDIR} "${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig")

cmake_path(GET gcc_folder FILENAME gcc_version)
set(HOLDFAST_GCC_VERSION ${gcc_version} CACHE INTERNAL "")
set(HOLDFAST_GCC_RUNTIME "${gcc_folder}/libstdc++.so.6" "${gcc_folder}/libgcc_s.so.1")
# scripts/release/system.py reads this from the cache.
set(HOLDFAST_SYSROOT "${CMAKE_SYSROOT}" CACHE INTERNAL "")

set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${CMAKE_SYSROOT}/lib/aarch64-linux-gnu"
                                                "${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu")
