#include "service/core/namespaces/messages.h"

#include "service/core/checks.h"
#include "service/core/keys/messages.h"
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
  const Duration day = Seconds(86'400);
  const Duration ten_minutes = Seconds(600);
  if (p.redis.endless_locks && p.hold_max > Duration{}) {
    return InvalidArgument("redis_endless_locks", "false while hold_max is set",
                           "a namespace with a hold_max cannot have Redis locks without an end");
  }
  return First({CheckRange(p.ttl_max, p.ttl_min, day, "ttl_max"),
                CheckRange(p.ttl_min, Millis(100), p.ttl_max, "ttl_min"),
                CheckRange(p.ttl_default, p.ttl_min, p.ttl_max, "ttl_default"),
                CheckRange(p.hold_max, Duration{}, 30 * day, "hold_max"),
                CheckRange(p.wait_max, Duration{}, day, "wait_max"),
                CheckRange(p.waiters_per_resource, 0, 100'000, "waiters_per_resource"),
                CheckRange(p.waiters_per_tenant, 0, 1'000'000, "waiters_per_tenant"),
                CheckRange(p.holds_per_tenant, 1, 1'000'000, "holds_per_tenant"),
                CheckRange(p.sessions_per_tenant, 0, 1'000'000, "sessions_per_tenant"),
                CheckRange(p.lock_delay, Duration{}, ten_minutes, "lock_delay"),
                CheckRange(p.request_memory, Seconds(1), day, "request_memory"),
                CheckRange(p.request_bytes_per_tenant, 65'536, std::uint64_t{16} << 30U,
                           "request_bytes_per_tenant"),
                CheckRange(p.detach_grace, Duration{}, ten_minutes, "detach_grace"),
                CheckRange(p.redis.ttl_max, kKeyTtlMin, kKeyTtlMax, "redis_ttl_max")});
}

// The next region that owns the domain waits only for ttl_max before it grants an advisory lock.
Status ValidateDomainPolicy(const Policy& policy) {
  if (policy.redis.endless_locks && policy.protection == Guarantee::kAdvisory) {
    return InvalidArgument("redis_endless_locks", "false in an advisory namespace of a domain",
                           "an advisory namespace of a domain cannot have Redis locks without an "
                           "end");
  }
  return ValidatePolicy(policy);
}

PolicyPatch DifferenceFromNew(const Policy& policy) {
  const Policy usual;
  PolicyPatch difference;
  const auto note = [](auto& field, const auto& value, const auto& as_usual) {
    if (value != as_usual) {
      field = value;
    }
  };
  difference.protection = policy.protection;
  note(difference.strict, policy.strict, usual.strict);
  note(difference.ttl_default, policy.ttl_default, usual.ttl_default);
  note(difference.ttl_min, policy.ttl_min, usual.ttl_min);
  note(difference.ttl_max, policy.ttl_max, usual.ttl_max);
  note(difference.hold_max, policy.hold_max, usual.hold_max);
  note(difference.wait_max, policy.wait_max, usual.wait_max);
  note(difference.waiters_per_resource, policy.waiters_per_resource, usual.waiters_per_resource);
  note(difference.waiters_per_tenant, policy.waiters_per_tenant, usual.waiters_per_tenant);
  note(difference.holds_per_tenant, policy.holds_per_tenant, usual.holds_per_tenant);
  note(difference.sessions_per_tenant, policy.sessions_per_tenant, usual.sessions_per_tenant);
  note(difference.lock_delay, policy.lock_delay, usual.lock_delay);
  note(difference.request_memory, policy.request_memory, usual.request_memory);
  note(difference.request_bytes_per_tenant, policy.request_bytes_per_tenant,
       usual.request_bytes_per_tenant);
  note(difference.detach_grace, policy.detach_grace, usual.detach_grace);
  note(difference.redis_ttl_max, policy.redis.ttl_max, usual.redis.ttl_max);
  note(difference.redis_endless_locks, policy.redis.endless_locks, usual.redis.endless_locks);
  return difference;
}

}  // namespace holdfast::core
