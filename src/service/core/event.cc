#include "service/core/event.h"

namespace holdfast::core {

const char* EventKindName(EventKind kind) {
  const char* name = Messages::EventName(kind);
  return name == nullptr ? "UNKNOWN" : name;
}

}  // namespace holdfast::core
