# Runs during an installation, and installs the completions of PROGRAM for bash, zsh and fish below DATADIR.
# All programs complete their arguments in the same way, so the scripts of HOLDFAST need only another name.

# Debian's zsh looks in another folder for what the distribution installs.
set(zsh_folder site-functions)
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr" AND EXISTS /etc/debian_version)
  set(zsh_folder vendor-completions)
endif()
set(shells bash zsh fish)
set(folders bash-completion/completions zsh/${zsh_folder} fish/vendor_completions.d)
set(names ${PROGRAM} _${PROGRAM} ${PROGRAM}.fish)

if(EXISTS "${HOLDFAST}")
  foreach(shell folder name IN ZIP_LISTS shells folders names)
    execute_process(COMMAND ${EMULATOR} "${HOLDFAST}" completion ${shell}
                    OUTPUT_VARIABLE script COMMAND_ERROR_IS_FATAL ANY)
    string(REPLACE holdfast ${PROGRAM} script "${script}")
    # This writes the file only if it differs, so installations of one build can run side by side.
    file(CONFIGURE OUTPUT "${SCRATCH}/${name}" CONTENT "@script@" @ONLY)
    cmake_path(ABSOLUTE_PATH DATADIR BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}" OUTPUT_VARIABLE data)
    file(INSTALL "${SCRATCH}/${name}" DESTINATION "${data}/${folder}")
  endforeach()
endif()
