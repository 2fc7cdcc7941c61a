#include "service/core/namespaces/messages.h"

#include "service/core/checks.h"
#include "service/core/namespaces/fields.h"

namespace holdfast::core {

const char* ChangeNamespace::Name() const {
  switch (verb) {
    case NamespaceVerb::kCreate:
      return "create_namespace";
    case NamespaceVerb::kSet:
      return "set_namespace";
    case NamespaceVerb::kDelete:
      break;
  }
  return "delete_namespace";
}

const char* NamespaceResultName(NamespaceResult result) {
  switch (result) {
    case NamespaceResult::kOk:
      return "OK";
    case NamespaceResult::kNotFound:
      return "NAMESPACE_NOT_FOUND";
    case NamespaceResult::kExists:
      return "NAMESPACE_EXISTS";
    case NamespaceResult::kNotEmpty:
      return "NAMESPACE_NOT_EMPTY";
    case NamespaceResult::kLimit:
      break;
  }
  return "NAMESPACE_LIMIT";
}

Status Check(const ChangeNamespace& command) {
  return ValidateNamespace(command.name);
}

Status Check(const GetNamespace& query) {
  return ValidateNamespace(query.name);
}

Status Check(const ListNamespaces& /*query*/) {
  return {};
}

Status ValidatePolicy(const Policy& p) {
  if (p.redis_endless_locks && p.hold_max > Duration{}) {
    return InvalidArgument("redis_endless_locks", "false while hold_max is set",
                           "a namespace with a hold_max cannot have Redis locks without an end");
  }
  Status valid = First({CheckRange(p.ttl_max, p.ttl_min, kPolicyDay, "ttl_max"),
                        CheckRange(p.ttl_min, Millis(100), p.ttl_max, "ttl_min"),
                        CheckRange(p.ttl_default, p.ttl_min, p.ttl_max, "ttl_default")});
  ForEachPolicyField(
      [&valid](const auto& field, const auto& value) {
        if (valid.ok()) {
          valid = CheckRange(value, field.low, field.high, field.name);
        }
      },
      p);
  return valid;
}

// The next region that owns the domain waits only for ttl_max before it grants an advisory lock.
Status ValidateDomainPolicy(const Policy& policy) {
  if (policy.redis_endless_locks && policy.protection == Guarantee::kAdvisory) {
    return InvalidArgument("redis_endless_locks", "false in an advisory namespace of a domain",
                           "an advisory namespace of a domain cannot have Redis locks without an "
                           "end");
  }
  return ValidatePolicy(policy);
}

PolicyPatch DifferenceFromNew(const Policy& policy) {
  PolicyPatch difference;
  difference.protection = policy.protection;
  ForEachPolicyField(
      [](const auto& field, auto& change, const auto& value) {
        if (value != field.default_value) {
          change = value;
        }
      },
      difference, policy);
  return difference;
}

}  // namespace holdfast::core
