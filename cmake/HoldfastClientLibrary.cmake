# holdfast::client, the C++ client library as others use it: the modules client, bucket, base and
# proto in one shared library that shows only what the installed headers declare.
#
# Within another project it is static and is not installed, unless that project asks for shared
# libraries with BUILD_SHARED_LIBS.

set(header_folders common/base client/bucket client/library)
list(TRANSFORM header_folders REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/src/\\1/include")

if(PROJECT_IS_TOP_LEVEL OR BUILD_SHARED_LIBS)
  file(GENERATE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/client_library.cc" CONTENT "")
  add_library(holdfast_client_library SHARED "${CMAKE_CURRENT_BINARY_DIR}/client_library.cc")
  target_link_libraries(holdfast_client_library
                        PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,holdfast_client,holdfast_bucket>)
  set_target_properties(holdfast_client_library PROPERTIES LINK_LIBRARY_OVERRIDE_holdfast_bucket
                                                           WHOLE_ARCHIVE)
  include(HoldfastClientPackage)
else()
  add_library(holdfast_client_library INTERFACE)
  # To link only: the include folders of our modules and of gRPC are not for the user.
  target_link_libraries(holdfast_client_library INTERFACE $<LINK_ONLY:holdfast_client>)
endif()
add_library(holdfast::client ALIAS holdfast_client_library)
# The installed headers stay C++20, because programs that use earlier releases are compiled that way.
target_compile_features(holdfast_client_library INTERFACE cxx_std_20)
target_include_directories(holdfast_client_library SYSTEM
                           INTERFACE "$<BUILD_INTERFACE:${header_folders}>")
