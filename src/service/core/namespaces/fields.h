// How the messages of namespaces are stored and sent (Archive, to which fields may only be
// appended) and shown (Show, see service/core/fields.h).
#pragma once

#include "service/core/namespaces/messages.h"

namespace holdfast::core {

// Shows only the fields that the patch sets.
template <typename S>
void Show(S& s, const PolicyPatch& p) {
  const auto show = [&s](const char* key, const auto& field) {
    if (field.has_value()) {
      s(key, *field);
    }
  };
  if (p.protection.has_value()) {
    s("protection", GuaranteeName(*p.protection));
  }
  show("strict", p.strict);
  show("ttl_default", p.ttl_default);
  show("ttl_min", p.ttl_min);
  show("ttl_max", p.ttl_max);
  show("hold_max", p.hold_max);
  show("wait_max", p.wait_max);
  show("waiters_per_resource", p.waiters_per_resource);
  show("waiters_per_tenant", p.waiters_per_tenant);
  show("holds_per_tenant", p.holds_per_tenant);
  show("sessions_per_tenant", p.sessions_per_tenant);
  show("lock_delay", p.lock_delay);
  show("request_memory", p.request_memory);
  show("request_bytes_per_tenant", p.request_bytes_per_tenant);
  show("detach_grace", p.detach_grace);
  show("redis_ttl_max", p.redis_ttl_max);
  show("redis_endless_locks", p.redis_endless_locks);
}

// Returns the patch that turns the policy of a new namespace into this one.
PolicyPatch DifferenceFromNew(const Policy& policy);

template <typename A>
void Archive(A& a, ChangeNamespace& c) {
  a(c.verb, c.name, c.patch);
}
template <typename S>
void Show(S& s, const ChangeNamespace& c) {
  s("name", c.name);
  s.Inner("policy", c.patch);
}

template <typename A>
void Archive(A& a, NamespaceChanged& o) {
  a(o.result, o.policy);
}
template <typename S>
void Show(S& s, const NamespaceChanged& o) {
  s.Word("outcome", NamespaceResultName(o.result));
  if (o.result == NamespaceResult::kOk) {
    s.Inner("policy", DifferenceFromNew(o.policy));
  }
}

template <typename A>
void Archive(A& a, GetNamespace& q) {
  a(q.name);
}
template <typename A>
void Archive(A& /*a*/, ListNamespaces& /*q*/) {}

template <typename A>
void Archive(A& a, NamespaceView& v) {
  a(v.result, v.name, v.policy);
}
template <typename S>
void Show(S& s, const NamespaceView& v) {
  s.Word("outcome", NamespaceResultName(v.result));
  s("name", v.name);
  if (v.result == NamespaceResult::kOk) {
    s.Inner("policy", DifferenceFromNew(v.policy));
  }
}

template <typename A>
void Archive(A& a, NamespacesView& v) {
  a(v.namespaces);
}
template <typename S>
void Show(S& s, const NamespacesView& v) {
  s.List("namespaces", v.namespaces);
}

}  // namespace holdfast::core
