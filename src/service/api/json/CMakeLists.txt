holdfast_module(api_json
  SOURCES parse.cc read.cc write.cc
  DEPS base json json_reader proto
  LIBS absl::flat_hash_set fmt::fmt PkgConfig::simdjson
  TESTS differential_test.cc mapping_test.cc oracle.cc
  TEST_LIBS nlohmann_json::nlohmann_json)
if(HOLDFAST_TESTS)
  # The oracle finds messages by their names, which the linker cannot know.
  set_target_properties(holdfast_api_json_test PROPERTIES LINK_LIBRARY_OVERRIDE_holdfast_proto WHOLE_ARCHIVE)
endif()
holdfast_fuzzer(json_mapping_fuzz SOURCES mapping_fuzz.cc oracle.cc DEPS api_json LIBS nlohmann_json::nlohmann_json)

set(generator "${PROJECT_SOURCE_DIR}/scripts/generate_json.py")
set(mapping "${CMAKE_CURRENT_BINARY_DIR}/generated/mapping.cc")
file(GLOB protos "${PROJECT_SOURCE_DIR}/proto/holdfast/v1/*.proto")
add_custom_command(
  OUTPUT "${mapping}"
  COMMAND Python3::Interpreter -B "${generator}" "${mapping}"
  DEPENDS "${generator}" "${PROJECT_SOURCE_DIR}/scripts/proto_reader.py" ${protos}
  COMMENT "Generating the JSON mapping"
  VERBATIM)
target_sources(holdfast_api_json PRIVATE "${mapping}")
