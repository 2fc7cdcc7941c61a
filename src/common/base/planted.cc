#include "common/base/planted.h"

namespace holdfast {

#ifdef HOLDFAST_PLANTED_BUGS
Bug& PlantedBugInThread() {
  static thread_local Bug bug = Bug::kNone;
  return bug;
}

int& PlantedNode() {
  static thread_local int node = 0;
  return node;
}
#endif

}  // namespace holdfast
