# A script that writes the definition of holdfast::BuildCommit() (src/common/base/build_commit.h).
#
#   cmake -DSOURCE_DIR=CHECKOUT -DOUTPUT=FILE -P HoldfastCommit.cmake
#
# Every build runs it. The file changes only if the commit has, so that nothing else is linked again.

# `git archive` replaces this placeholder with the commit (see .gitattributes).
set(commit "$Format:%H$")
string(SUBSTRING "${commit}" 0 8 commit)
# Without this check, sources that were unpacked inside another repository would get its commit.
if(EXISTS "${SOURCE_DIR}/.git")
  execute_process(COMMAND git describe --always --dirty --abbrev=8 --exclude=*
                  WORKING_DIRECTORY "${SOURCE_DIR}" OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()
if(NOT commit MATCHES "^[0-9a-f]+(-dirty)?$")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT "namespace holdfast {\nconst char* BuildCommit() { return \"${commit}\"; }\n}\n")
