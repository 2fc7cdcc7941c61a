#include "service/engine/status.h"

namespace holdfast::engine {

const char* RoleName(Role role) {
  switch (role) {
    case Role::kJoining:
      return "JOINING";
    case Role::kStandby:
      return "STANDBY";
    case Role::kTakingOver:
      return "TAKING_OVER";
    case Role::kLeading:
      return "LEADING";
    case Role::kFailed:
      return "FAILED";
  }
  return "UNKNOWN";
}

}  // namespace holdfast::engine
