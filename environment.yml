# The compilers, libraries and tools with which `./dev try` and `./dev test` run without root, on any Linux with
# glibc 2.34 or later:
#
#   micromamba create --file environment.yml
#   micromamba activate holdfast
#
# Conda and Mamba read this file too. docs/internals/dependencies.md says what each library is for.
name: holdfast
channels:
  - conda-forge
  - nodefaults
dependencies:
  - __glibc >=2.34

  # The toolchain. The unoptimized builds use clang with GCC's standard library.
  - gxx 16.*
  - clangxx 22.*
  - lld 22.*
  - cmake 4.4.*
  - nodejs 26.*
  - ccache
  - git
  - ninja
  - pkg-config
  - python

  # The program holdfast.
  - cli11
  - fmt
  - jemalloc
  - libabseil
  - libboost-devel
  - libgrpc
  - libnghttp2
  - libprotobuf
  - lua 5.4.*
  - nlohmann_json
  - openssl
  - prometheus-cpp
  - simdjson
  - spdlog >=1.15  # Older builds bring a second copy of fmt.
  - tomlplusplus
  - yaml-cpp
  - zlib
  - zstd

  # The other three programs.
  - libcurl
  - libpq
  - rocksdb

  # The fast tests.
  - benchmark
  - gmock
  - libhiredis
  - markdown-it-py
  - pyyaml
  - rapidcheck
  - tzdata
