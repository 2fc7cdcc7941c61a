holdfast_module(console
  SOURCES bundle.cc files.cc login.cc
  DEPS base http
  LIBS absl::strings
  TESTS files_test.cc login_test.cc)
set_source_files_properties(bundle.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

find_program(HOLDFAST_NPM npm)
if(HOLDFAST_NPM)
  set(npm_found ON)
else()
  set(npm_found OFF)
endif()
option(HOLDFAST_CONSOLE "Build the web console into the server, which needs Node.js and npm" ${npm_found})
if(NOT HOLDFAST_CONSOLE)
  message(STATUS "The server will have no web console (HOLDFAST_CONSOLE=OFF)")
  return()
elseif(NOT HOLDFAST_NPM)
  message(FATAL_ERROR "The web console needs npm. Install it, or configure with -DHOLDFAST_CONSOLE=OFF.")
endif()

set(project "${PROJECT_SOURCE_DIR}/console")
set(output "${PROJECT_BINARY_DIR}/console")
file(GLOB_RECURSE inputs CONFIGURE_DEPENDS "${project}/src/*")
file(GLOB settings CONFIGURE_DEPENDS "${project}/build" "${project}/bundle.mjs" "${project}/*.json")
set(files "")
foreach(name IN ITEMS index.html console.js console.css icon.svg)
  list(APPEND files "${output}/dist/${name}" "${output}/dist/${name}.gz")
endforeach()
add_custom_command(OUTPUT ${files}
  COMMAND "${project}/build" "${output}"
  DEPENDS ${inputs} ${settings}
  COMMENT "Bundling the web console (without access to npm's registry, use -DHOLDFAST_CONSOLE=OFF)"
  VERBATIM)
set_source_files_properties(bundle.cc PROPERTIES
  COMPILE_DEFINITIONS "HOLDFAST_CONSOLE_DIST=\"${output}/dist\""
  OBJECT_DEPENDS "${files}")
