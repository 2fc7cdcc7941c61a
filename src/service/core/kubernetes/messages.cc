// Validates the commands and queries for Lease objects.
#include "service/core/kubernetes/messages.h"

#include <array>

#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

Status CheckLeaseScope(const LeaseScope& scope) {
  return First({scope.name_space.empty() ? Status() : ValidateNamespace(scope.name_space),
                CheckLength(scope.name, kResourceBytesMax, "name")});
}

}  // namespace

const char* LeaseResultName(LeaseResult result) {
  constexpr std::array kNames = {"ACQUIRED", "RENEWED",      "RELEASED",        "STORED",
                                 "DELETED",  "NOT_FOUND",    "EXISTS",          "VERSION_MISSING",
                                 "OUTDATED", "HELD",         "OTHER_PRINCIPAL", "OTHER_HOLDER",
                                 "DELAYED",  "NOT_RENEWABLE"};
  static_assert(kNames.size() == kLeaseResults);
  return kNames.at(static_cast<std::size_t>(result) - 1);
}

Status Check(const WriteLease& command) {
  const LeaseContent& content = command.content;
  return First({ValidateResource(command.resource),
                CheckText(content.holder, kValueBytesMax, "spec.holderIdentity"),
                CheckNotNegative(command.ttl, "spec.leaseDurationSeconds"),
                CheckRange(content.labels.size() + content.document.size(), 0, kLeaseTextBytesMax,
                           "metadata")});
}

Status CheckDuration(const WriteLease& command, Duration ttl_max) {
  if (command.content.holder.empty() || command.ttl <= ttl_max) {
    return {};
  }
  const std::string limit = "at most " + std::to_string(ToMillis(ttl_max) / 1000);
  return InvalidArgument("spec.leaseDurationSeconds", limit,
                         "must be " + limit + ", which is the ttl_max of the namespace");
}

Status Check(const DeleteLease& command) {
  return ValidateResource(command.resource);
}

Status Check(const ReadLeases& query) {
  return First({CheckLeaseScope(query),
                CheckLength(query.after_namespace, kNamespaceBytesMax, "continue"),
                CheckLength(query.after_name, kResourceBytesMax, "continue"),
                CheckRange(query.page_size, 0, kListPageMax, "limit")});
}

Status Check(const ReadLeaseChanges& query) {
  return CheckLeaseScope(query);
}

}  // namespace holdfast::core
