# Code that is generated from .proto files. Generated headers count as system headers, so our
# warnings do not apply to them. The target `generated` creates the sources without compiling them,
# which is all that the linters need.
#
#   holdfast_proto_module(<name> ROOT <include root of the .proto files> PROTOS holdfast/v1/a.proto ...)
#     The static library holdfast_<name>, with the message classes.
#   holdfast_grpc_stubs(<name> OF <proto module> SERVICES holdfast/v1/a.proto ...)
#     The static library holdfast_<name>, with the gRPC stubs of some files of that module. Stubs are
#     slow to compile, and the server and the client library call most methods by name. So only the
#     modules that include a stub depend on it.

if(NOT HOLDFAST_CLIENT_ONLY)
  add_custom_target(generated)
endif()

# Runs protoc with the options in ARGN on each of `protos`, and compiles the files that end in `suffix`.
function(_holdfast_generated_library name root protos suffix)
  set(out "${CMAKE_CURRENT_BINARY_DIR}/generated")
  file(MAKE_DIRECTORY "${out}")
  # They import each other, so a change in one may change the code of all.
  list(TRANSFORM protos PREPEND "${root}/" OUTPUT_VARIABLE files)
  set(sources "")
  foreach(proto IN LISTS protos)
    string(REGEX REPLACE "\\.proto$" "${suffix}" stem "${proto}")
    add_custom_command(
      OUTPUT "${out}/${stem}.cc" "${out}/${stem}.h"
      COMMAND protobuf::protoc "--proto_path=${root}" ${ARGN} "${proto}"
      DEPENDS ${files}
      COMMENT "Generating ${stem}"
      VERBATIM)
    list(APPEND sources "${out}/${stem}.cc" "${out}/${stem}.h")
  endforeach()
  add_custom_target(holdfast_generated_${name} DEPENDS ${sources})
  if(NOT HOLDFAST_CLIENT_ONLY)
    add_dependencies(generated holdfast_generated_${name})
  endif()
  add_library(holdfast_${name} STATIC ${sources})
  add_dependencies(holdfast_${name} holdfast_generated_${name})
  target_include_directories(holdfast_${name} SYSTEM PUBLIC "${out}")
  target_compile_options(holdfast_${name} PRIVATE -w)
  target_link_libraries(holdfast_${name} PUBLIC gRPC::grpc++ protobuf::libprotobuf)
endfunction()

function(holdfast_proto_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "ROOT" "PROTOS")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_ROOT OR NOT arg_PROTOS)
    message(FATAL_ERROR "holdfast_proto_module(${name}): bad arguments ${arg_UNPARSED_ARGUMENTS}")
  endif()
  _holdfast_generated_library(${name} "${arg_ROOT}" "${arg_PROTOS}" .pb
                              "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}/generated")
  set_target_properties(holdfast_${name} PROPERTIES ${HOLDFAST_CLIENT_PROPERTIES} PROTO_ROOT "${arg_ROOT}")
  target_compile_options(holdfast_${name} PRIVATE $<$<CONFIG:Release,RelWithDebInfo>:-O1>)
  if(HOLDFAST_FUZZ)
    # Instrumenting protobuf's own code would take longer than a short run of all fuzzers.
    target_compile_options(holdfast_${name} PRIVATE -O0 -fno-sanitize=all)
  endif()
  # These files cannot be compiled together, because each defines the same static names.
  list(LENGTH arg_PROTOS count)
  if(HOLDFAST_PRECOMPILE AND count GREATER 4)
    target_precompile_headers(
      holdfast_${name} PRIVATE <google/protobuf/duration.pb.h> <google/protobuf/timestamp.pb.h>
      <google/protobuf/map_field.h> <google/protobuf/reflection_ops.h> <google/protobuf/wire_format.h>)
  endif()
endfunction()

function(holdfast_grpc_stubs name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "OF" "SERVICES")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_OF OR NOT arg_SERVICES)
    message(FATAL_ERROR "holdfast_grpc_stubs(${name}): bad arguments ${arg_UNPARSED_ARGUMENTS}")
  endif()
  if(HOLDFAST_CLIENT_ONLY)
    return()
  endif()
  get_target_property(root holdfast_${arg_OF} PROTO_ROOT)
  if(CMAKE_CROSSCOMPILING)
    find_program(HOLDFAST_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
  else()
    set(HOLDFAST_GRPC_PLUGIN "$<TARGET_FILE:gRPC::grpc_cpp_plugin>")
  endif()
  _holdfast_generated_library(${name} "${root}" "${arg_SERVICES}" .grpc.pb
                              "--grpc_out=${CMAKE_CURRENT_BINARY_DIR}/generated"
                              "--plugin=protoc-gen-grpc=${HOLDFAST_GRPC_PLUGIN}")
  target_link_libraries(holdfast_${name} PUBLIC holdfast_${arg_OF})
  set_target_properties(holdfast_${name} PROPERTIES UNITY_BUILD "${HOLDFAST_UNITY}" EXCLUDE_FROM_ALL ON)
  holdfast_precompile(holdfast_${name} grpc)
endfunction()
