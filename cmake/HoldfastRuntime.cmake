# A script that copies one of the compiler's runtime libraries for a release.
#
#   cmake -DSTRIP=PROGRAM -DLIBRARY=FILE -DOUTPUT=FILE -P HoldfastRuntime.cmake

execute_process(COMMAND "${STRIP}" --strip-unneeded --remove-section=.comment -o "${OUTPUT}" "${LIBRARY}"
                COMMAND_ERROR_IS_FATAL ANY)
# Conda's builds have a relative search path. From a tarball, it would load libraries of the folder around it.
file(RPATH_REMOVE FILE "${OUTPUT}")
