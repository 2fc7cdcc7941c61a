# What `cmake --install` installs of the service, and the Debian package that CPack makes of it.
#
#   component server   the program, share/holdfast/guards, and holdfast-bench if it was built
#   component proto    the .proto files, below share/holdfast/proto: its include root
#   component debian   unit, configuration, log rotation and documentation at the places where
#                      Debian wants them, absolute paths included. Only CPack installs it.
#
#   component dynamodb holdfast-dynamodb, if it was built: a package of its own, since it needs RocksDB
#   component orders   holdfast-orders, likewise
#
# `./dev package` makes holdfast_<version>_<architecture>.deb of the first three and a package of
# each of the others, in build/release.

include(GNUInstallDirs)

# Whoever has built the program can install every component.
add_dependencies(holdfast holdfast_client_library)
install(TARGETS holdfast RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT server)
install(TARGETS holdfast-bench RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT server
        OPTIONAL)
install(TARGETS holdfast-dynamodb RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT dynamodb
        OPTIONAL)
install(TARGETS holdfast-orders RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT orders OPTIONAL)
install(DIRECTORY "${PROJECT_SOURCE_DIR}/proto/holdfast" "${PROJECT_SOURCE_DIR}/proto/grpc"
        DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast/proto COMPONENT proto
        FILES_MATCHING PATTERN "*.proto")

install(DIRECTORY "${PROJECT_SOURCE_DIR}/guards" DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast
        USE_SOURCE_PERMISSIONS COMPONENT server PATTERN __pycache__ EXCLUDE)
install(PROGRAMS deploy/secure_cluster.py DESTINATION ${CMAKE_INSTALL_DATADIR}/holdfast COMPONENT server)

set(deploy "${PROJECT_SOURCE_DIR}/deploy")
set(documents ${CMAKE_INSTALL_DOCDIR})
file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/debian")
foreach(page IN ITEMS changelog holdfast.1 holdfast-dynamodb.1 holdfast-orders.1)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${deploy}/debian/${page}")
  # Without a name and a time in it, so that the same sources give the same file.
  execute_process(COMMAND gzip --best --no-name --stdout "${deploy}/debian/${page}"
                  OUTPUT_FILE "${PROJECT_BINARY_DIR}/debian/${page}.gz"
                  COMMAND_ERROR_IS_FATAL ANY)
endforeach()

function(_holdfast_debian destination)
  install(FILES ${ARGN} DESTINATION "${destination}" COMPONENT debian EXCLUDE_FROM_ALL)
endfunction()
_holdfast_debian(/etc/holdfast "${deploy}/holdfast.toml")
_holdfast_debian(/lib/systemd/system "${deploy}/holdfast.service"
                 "${deploy}/agent/holdfast-agent.service" "${deploy}/agent/holdfast-agent.socket")
install(FILES "${deploy}/debian/logrotate" DESTINATION /etc/logrotate.d RENAME holdfast
        COMPONENT debian EXCLUDE_FROM_ALL)
_holdfast_debian("${documents}" "${deploy}/debian/copyright"
                 "${PROJECT_BINARY_DIR}/debian/changelog.gz" "${PROJECT_SOURCE_DIR}/README.md")
_holdfast_debian(${CMAKE_INSTALL_MANDIR}/man1 "${PROJECT_BINARY_DIR}/debian/holdfast.1.gz")
install(FILES "${PROJECT_BINARY_DIR}/debian/holdfast-dynamodb.1.gz"
        DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT dynamodb EXCLUDE_FROM_ALL)
install(FILES "${PROJECT_BINARY_DIR}/debian/holdfast-orders.1.gz"
        DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT orders EXCLUDE_FROM_ALL)
install(FILES docs/reference/orders.openapi.yaml "${deploy}/debian/copyright"
        DESTINATION "${documents}-orders" COMPONENT orders EXCLUDE_FROM_ALL)
# Each package can be installed alone and its pages link to the others, so each has the whole manual.
install(DIRECTORY docs DESTINATION "${documents}" COMPONENT debian EXCLUDE_FROM_ALL)
install(DIRECTORY docs DESTINATION "${documents}-orders" COMPONENT orders EXCLUDE_FROM_ALL)
install(DIRECTORY docs DESTINATION "${documents}-dynamodb" COMPONENT dynamodb EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME holdfast)
set(CPACK_PACKAGE_CONTACT "The Holdfast maintainers <maintainers@holdfast.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "coordination with leases and fencing tokens")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_COMPONENTS_ALL server proto debian dynamodb orders)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_NAME holdfast)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_DEPENDS "adduser, init-system-helpers (>= 1.51)")
set(CPACK_DEBIAN_HOLDFAST-DYNAMODB_PACKAGE_NAME holdfast-dynamodb)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_SUGGESTS "logrotate, etcd-client, openssl, python3")
set(CPACK_DEBIAN_HOLDFAST_DESCRIPTION
    "Holdfast provides distributed locks and leader election with fencing tokens,
and rate limits that several regions share. This package has the server with
its gRPC, HTTP and Redis protocol listeners, the command-line client, the
agent, the guards, and the protocol files for clients in other languages.")
set(CPACK_DEBIAN_HOLDFAST-DYNAMODB_DESCRIPTION
    "holdfast-dynamodb is a durable, DynamoDB-compatible store for one machine.
It supports transactions, and can inject faults to test programs that use
DynamoDB.")
set(CPACK_DEBIAN_HOLDFAST-ORDERS_PACKAGE_NAME holdfast-orders)
set(CPACK_DEBIAN_HOLDFAST-ORDERS_DESCRIPTION
    "holdfast-orders creates an order, reduces stock and writes a ledger entry
in one atomic step, exactly once, however often the request is retried. It
keeps its data in DynamoDB or in an embedded store.")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_CONTROL_EXTRA
    "${deploy}/debian/conffiles;${deploy}/debian/postinst;${deploy}/debian/prerm;${deploy}/debian/postrm")
include(CPack)
foreach(component IN ITEMS server proto debian)
  cpack_add_component(${component} GROUP holdfast)
endforeach()
cpack_add_component(dynamodb GROUP holdfast-dynamodb)
cpack_add_component(orders GROUP holdfast-orders)
