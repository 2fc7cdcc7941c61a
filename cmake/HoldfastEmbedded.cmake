# Holdfast as a part of another project, by FetchContent or add_subdirectory: only the client
# library, with the compiler flags, launcher, linker and output folders of that project. Nothing set
# here leaves this folder.

set(HOLDFAST_CLIENT_ONLY ON)

# Its rules for its own sources are not for ours.
add_compile_options(-w)
foreach(check IN ITEMS CLANG_TIDY CPPCHECK CPPLINT INCLUDE_WHAT_YOU_USE)
  set(CMAKE_CXX_${check} "")
endforeach()
set(CMAKE_UNITY_BUILD OFF)
set(HOLDFAST_UNITY ON)  # Our own grouping knows which sources can be compiled together.

# It may have a base/time.h or a client/client.h too.
set_directory_properties(PROPERTIES INCLUDE_DIRECTORIES "")

# Where install() puts things by itself. GNUInstallDirs would write into the cache of that project.
foreach(place IN ITEMS LIB INCLUDE)
  if(NOT DEFINED CMAKE_INSTALL_${place}DIR)
    string(TOLOWER ${place} CMAKE_INSTALL_${place}DIR)
  endif()
endforeach()
