# What `cmake --install --component client` installs of the shared library that
# HoldfastClientLibrary.cmake makes:
#
#   libholdfast_client.so
#   include/holdfast/*.h      nothing in them but the standard library, POSIX (fenced_file.h) and each other
#   find_package(holdfast)    target holdfast::client
#   holdfast-client.pc        the same for pkg-config

include(CMakePackageConfigHelpers)
if(PROJECT_IS_TOP_LEVEL)
  include(GNUInstallDirs)
endif()

# The number in the soname is that of the binary interface, which outlives releases. Raise it
# when an installed struct changes its layout, so that older programs keep their own library.
set_target_properties(
  holdfast_client_library
  PROPERTIES OUTPUT_NAME holdfast_client EXPORT_NAME client VERSION ${PROJECT_VERSION} SOVERSION 2)
install(TARGETS holdfast_client_library EXPORT holdfast
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT client
        INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
foreach(folder IN LISTS header_folders)
  install(DIRECTORY "${folder}/holdfast" DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
endforeach()

set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/holdfast)
install(EXPORT holdfast FILE holdfastTargets.cmake NAMESPACE holdfast::
        DESTINATION ${package_folder} COMPONENT client)
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/holdfastConfig.cmake"
     "include(\"\${CMAKE_CURRENT_LIST_DIR}/holdfastTargets.cmake\")\n")
# What a release offers stays in all later ones.
write_basic_package_version_file("${CMAKE_CURRENT_BINARY_DIR}/holdfastConfigVersion.cmake"
                                 COMPATIBILITY AnyNewerVersion)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/holdfastConfig.cmake"
              "${CMAKE_CURRENT_BINARY_DIR}/holdfastConfigVersion.cmake"
        DESTINATION ${package_folder} COMPONENT client)

# A program finds the library where it was linked. The folders of the system need no rpath, and
# distributions allow none for them.
set(rpath " -Wl,-rpath,\${libdir}")
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr" OR
   "${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}" IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
  set(rpath "")
endif()
# The prefix is where the file lies, wherever that is.
file(RELATIVE_PATH to_prefix "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/holdfast-client.pc"
     "prefix=\${pcfiledir}/${to_prefix}\n"
     "includedir=\${prefix}${CMAKE_INSTALL_INCLUDEDIR}\n"
     "libdir=\${prefix}${CMAKE_INSTALL_LIBDIR}\n\n"
     "Name: holdfast-client\n"
     "Description: Client of the coordination service Holdfast\n"
     "Version: ${PROJECT_VERSION}\n"
     "Cflags: -I\${includedir}\n"
     "Libs: -L\${libdir}${rpath} -lholdfast_client\n")
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/holdfast-client.pc"
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT client)
