# The Debian packages that CPack makes of the components of HoldfastPackage.cmake.
#
# holdfast-dynamodb and holdfast-orders are separate packages, because they need RocksDB. Each package has a further
# component for what belongs at absolute paths: units, configuration and Debian's documents. Only CPack installs those.

function(_holdfast_debian component destination)
  install(FILES ${ARGN} DESTINATION "${destination}" COMPONENT ${component} EXCLUDE_FROM_ALL)
endfunction()

# Each package can be installed alone and the pages link to each other, so each has the whole manual.
function(_holdfast_debian_documents component documents)
  _holdfast_debian(${component} "${documents}" "${deploy}/debian/copyright")
  _holdfast_install_gzipped("${deploy}/debian/changelog" DESTINATION "${documents}" COMPONENT ${component}
                            EXCLUDE_FROM_ALL)
  _holdfast_install_manual("${documents}" ${component})
endfunction()

_holdfast_debian_documents(debian ${CMAKE_INSTALL_DOCDIR})
# One folder higher, CPack would take them for public libraries and add a trigger for ldconfig.
_holdfast_debian(debian lib/holdfast/runtime ${runtime_libraries})
_holdfast_debian(debian /etc/holdfast "${deploy}/holdfast.toml")
_holdfast_debian(debian /etc/default "${deploy}/agent/holdfast-agent.default" RENAME holdfast-agent)
_holdfast_debian(debian /etc/logrotate.d "${deploy}/debian/logrotate" RENAME holdfast)
_holdfast_debian(debian /lib/systemd/system "${deploy}/holdfast.service"
                 "${deploy}/agent/holdfast-agent.service" "${deploy}/agent/holdfast-agent.socket")
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_HOLDFAST_PACKAGE_CONTROL_EXTRA PREPEND "${deploy}/debian/")

_holdfast_debian(debian_orders /etc/holdfast-orders "${deploy}/orders/orders.toml")
_holdfast_debian(debian_orders ${CMAKE_INSTALL_DOCDIR}-orders docs/reference/orders.openapi.yaml)
set(conffiles_orders "/etc/holdfast-orders/orders.toml\n")
foreach(store IN ITEMS dynamodb orders)
  set(package holdfast-${store})
  _holdfast_debian_documents(debian_${store} ${CMAKE_INSTALL_DOCDIR}-${store})
  _holdfast_debian(debian_${store} lib/${package}/runtime ${runtime_libraries})
  _holdfast_debian(debian_${store} /lib/systemd/system "${deploy}/${store}/${package}.service")
  _holdfast_debian(debian_${store} /etc/default "${deploy}/${store}/${package}.default" RENAME ${package})

  string(TOUPPER ${package} upper)
  set(control "${PROJECT_BINARY_DIR}/debian/${package}")
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${package})
  set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA "${control}/conffiles")
  file(WRITE "${control}/conffiles" "/etc/default/${package}\n${conffiles_${store}}")
  foreach(script IN ITEMS postinst prerm postrm)
    configure_file("${deploy}/debian/store.${script}" "${control}/${script}" @ONLY)
    list(APPEND CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA "${control}/${script}")
  endforeach()
endforeach()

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
set(CPACK_COMPONENTS_ALL server proto debian dynamodb debian_dynamodb orders debian_orders)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, init-system-helpers (>= 1.51)")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_NAME holdfast)
set(CPACK_DEBIAN_HOLDFAST_PACKAGE_DEPENDS "${CPACK_DEBIAN_PACKAGE_DEPENDS}, tzdata")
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
set(CPACK_DEBIAN_HOLDFAST-ORDERS_DESCRIPTION
    "holdfast-orders creates an order, reduces stock and writes a ledger entry
in one atomic step, exactly once, however often the request is retried. It
keeps its data in DynamoDB or in an embedded store.")
include(CPack)
foreach(component IN ITEMS server proto debian)
  cpack_add_component(${component} GROUP holdfast)
endforeach()
foreach(store IN ITEMS dynamodb orders)
  cpack_add_component(${store} GROUP holdfast-${store})
  cpack_add_component(debian_${store} GROUP holdfast-${store})
endforeach()
