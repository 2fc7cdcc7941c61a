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
