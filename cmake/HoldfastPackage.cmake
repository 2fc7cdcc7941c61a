# What `cmake --install` installs of the programs, by component:
#
#   server    holdfast and holdfast-bench, the guards, the alert rules and the dashboard
#   dynamodb  holdfast-dynamodb
#   orders    holdfast-orders, with its alert rules and its dashboard
#   proto     the .proto files, below their include root share/holdfast/proto
#   manual    the README, the changelog, docs/, the examples and the guides of the client libraries
#
# The components also have the man pages and shell completions of their programs, even of one that was not built.
# HoldfastDebian.cmake and scripts/make_release.py assemble their artifacts from these components.

include(GNUInstallDirs)

set(deploy "${PROJECT_SOURCE_DIR}/deploy")
set(shared_files ${CMAKE_INSTALL_DATADIR}/holdfast)

# Installs a gzipped copy of a file. The remaining arguments go to install().
function(_holdfast_install_gzipped source)
  get_filename_component(name "${source}" NAME)
  set(gzipped "${PROJECT_BINARY_DIR}/debian/${name}.gz")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${source}")
  file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/debian")
  # Without a name and a time in it, so that the same sources give the same file.
  execute_process(COMMAND gzip --best --no-name --stdout "${source}" OUTPUT_FILE "${gzipped}"
                  COMMAND_ERROR_IS_FATAL ANY)
  install(FILES "${gzipped}" ${ARGN})
endfunction()

# The programs need a newer C++ runtime than Debian has, so releases bring the compiler's.
set(runtime_libraries "")
foreach(library IN LISTS HOLDFAST_GCC_RUNTIME)
  cmake_path(GET library FILENAME name)
  set(copy "${PROJECT_BINARY_DIR}/runtime/${name}")
  set(script "${CMAKE_CURRENT_LIST_DIR}/HoldfastRuntime.cmake")
  add_custom_command(OUTPUT "${copy}" DEPENDS "${library}" "${script}" VERBATIM
                     COMMAND "${CMAKE_COMMAND}" "-DSTRIP=${CMAKE_STRIP}" "-DLIBRARY=${library}" "-DOUTPUT=${copy}"
                             -P "${script}")
  list(APPEND runtime_libraries "${copy}")
endforeach()
add_custom_target(holdfast_runtime DEPENDS ${runtime_libraries})

function(_holdfast_install_program program component package)
  # To change the search path when it installs, CMake would pad it with empty entries, which mean the current folder.
  set_target_properties(${program} PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/${package}/runtime"
                                              INSTALL_RPATH_USE_LINK_PATH ON BUILD_WITH_INSTALL_RPATH ON)
  install(TARGETS ${program} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ${component} OPTIONAL)
  _holdfast_install_gzipped("${deploy}/debian/${program}.1" DESTINATION ${CMAKE_INSTALL_MANDIR}/man1
                            COMPONENT ${component})
endfunction()

function(_holdfast_install_completions program component)
  install(CODE "set(PROGRAM ${program})
                set(HOLDFAST \"$<TARGET_FILE:holdfast>\")
                set(EMULATOR \"${CMAKE_CROSSCOMPILING_EMULATOR}\")
                set(SCRATCH \"${PROJECT_BINARY_DIR}/completions\")
                set(DATADIR \"${CMAKE_INSTALL_DATADIR}\")
                include(\"${PROJECT_SOURCE_DIR}/cmake/HoldfastCompletions.cmake\")"
          COMPONENT ${component})
endfunction()

# Whoever has built the program can install every component.
add_dependencies(holdfast holdfast_client_library holdfast_runtime)

_holdfast_install_program(holdfast server holdfast)
_holdfast_install_program(holdfast-bench server holdfast)
_holdfast_install_completions(holdfast server)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/guards" DESTINATION ${shared_files}
        USE_SOURCE_PERMISSIONS COMPONENT server PATTERN __pycache__ EXCLUDE)
install(PROGRAMS "${deploy}/secure_cluster.py" "${deploy}/secure_tier.py"
        DESTINATION ${shared_files} COMPONENT server)
install(FILES "${deploy}/prometheus/alerts.yml" DESTINATION ${shared_files}/prometheus COMPONENT server)
install(FILES "${deploy}/grafana/holdfast.json" DESTINATION ${shared_files}/grafana COMPONENT server)

_holdfast_install_program(holdfast-dynamodb dynamodb holdfast-dynamodb)
_holdfast_install_completions(holdfast-dynamodb dynamodb)

_holdfast_install_program(holdfast-orders orders holdfast-orders)
_holdfast_install_completions(holdfast-orders orders)
install(FILES "${deploy}/prometheus/orders.yml" DESTINATION ${shared_files}/prometheus COMPONENT orders)
install(FILES "${deploy}/grafana/orders.json" DESTINATION ${shared_files}/grafana COMPONENT orders)

install(DIRECTORY "${PROJECT_SOURCE_DIR}/proto/holdfast" "${PROJECT_SOURCE_DIR}/proto/grpc"
        DESTINATION ${shared_files}/proto COMPONENT proto FILES_MATCHING PATTERN "*.proto")

function(_holdfast_install_manual destination component)
  install(FILES README.md CHANGELOG.md DESTINATION "${destination}" COMPONENT ${component} EXCLUDE_FROM_ALL)
  install(DIRECTORY docs examples DESTINATION "${destination}" COMPONENT ${component} EXCLUDE_FROM_ALL
          REGEX "/(node_modules|build|__pycache__)$" EXCLUDE)
  foreach(folder IN ITEMS clients clients/go clients/python clients/typescript)
    install(FILES ${folder}/README.md DESTINATION "${destination}/${folder}" COMPONENT ${component} EXCLUDE_FROM_ALL)
  endforeach()
endfunction()
_holdfast_install_manual(${CMAKE_INSTALL_DOCDIR} manual)

# scripts/release/etcd_package.py builds this package. A single server does not need it.
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_RECOMMENDS holdfast-etcd)
include(HoldfastDebian)
