#include "service/core/sessions/messages.h"

#include "service/core/checks.h"
#include "service/core/hash.h"
#include "service/core/limits.h"

namespace holdfast::core {

const char* SessionRefusalName(SessionRefusal reason) {
  switch (reason) {
    case SessionRefusal::kLimit:
      return "SESSION_LIMIT";
    case SessionRefusal::kRequestIdReused:
      return "REQUEST_ID_REUSED";
    case SessionRefusal::kEnded:
      return "ENDED";
    case SessionRefusal::kGrantsBlocked:
      break;
  }
  return "GRANTS_BLOCKED";
}

Status Check(const OpenSession& command) {
  return First({ValidateRequestId(command.request_id),
                CheckText(command.owner, kOwnerBytesMax, "owner"),
                CheckNotNegative(command.ttl, "ttl"), CheckClient(command.client)});
}

Status Check(const KeepAlive& /*command*/) {
  return {};
}

Status Check(const CloseSession& /*command*/) {
  return {};
}

Status Check(const DescribeSession& /*query*/) {
  return {};
}

std::uint64_t FingerprintOf(const OpenSession& command) {
  return Mix64(Hash64(command.owner, 3) ^ static_cast<std::uint64_t>(command.ttl.count())) | 1U;
}

const char* SessionMessages::EventName(EventKind kind) {
  switch (kind) {
    case EventKind::kSessionOpened:
      return "SESSION_OPENED";
    case EventKind::kSessionEnded:
      return "SESSION_ENDED";
    case EventKind::kGranted:
    case EventKind::kEnded:
    case EventKind::kRevoking:
    case EventKind::kWaiting:
    case EventKind::kWaiterLeft:
    case EventKind::kProclaimed:
    case EventKind::kConfirmed:
      break;
  }
  return nullptr;
}

}  // namespace holdfast::core
