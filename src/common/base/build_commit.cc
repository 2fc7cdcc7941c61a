#include "common/base/build_commit.h"

namespace holdfast {

// Programs override this with the definition that cmake/HoldfastCommit.cmake generates. Unit tests
// keep it, so that they do not have to be linked again after each commit.
[[gnu::weak]] const char* BuildCommit() {
  return "unknown";
}

}  // namespace holdfast
