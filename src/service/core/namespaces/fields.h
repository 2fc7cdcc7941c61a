// How the messages of namespaces are stored and sent (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include "service/core/namespaces/messages.h"

namespace holdfast::core {

// Shows only the fields that the patch sets.
template <typename S>
void Show(S& s, const PolicyPatch& p) {
  if (p.protection.has_value()) {
    s("protection", GuaranteeName(*p.protection));
  }
  ForEachPolicyField(
      [&s](const auto& field, const auto& value) {
        if (value.has_value()) {
          s(field.name, *value);
        }
      },
      p);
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
