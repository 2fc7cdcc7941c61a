holdfast_module(fetch
  SOURCES fetch.cc
  DEPS base net
  LIBS PkgConfig::curl)
target_compile_definitions(holdfast_fetch PRIVATE HOLDFAST_VERSION="${PROJECT_VERSION}")
