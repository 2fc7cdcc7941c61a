// How the messages about a recovery are stored and sent (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include "service/core/recovery/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, BlockTimes& t) {
  a(t.locks, t.quota);
}
template <typename S>
void Show(S& s, const BlockTimes& t) {
  s.IfAny("locks", t.locks);
  s.IfAny("quota", t.quota);
}

template <typename A>
void Archive(A& a, NamespaceBlock& b) {
  a(b.name, b.times);
}
template <typename S>
void Show(S& s, const NamespaceBlock& b) {
  s("namespace", b.name);
  Show(s, b.times);
}

template <typename A>
void Archive(A& a, BeginRecovery& c) {
  a(c.token_floor, c.namespaces, c.others);
}
template <typename S>
void Show(S& s, const BeginRecovery& c) {
  s.Token("token_floor", c.token_floor);
  s.IfAny("block", c.Longest());
  s.List("namespaces", c.namespaces);
}

template <typename A>
void Archive(A& a, LiftBlock& c) {
  a(c.name, c.reason);
}
template <typename S>
void Show(S& s, const LiftBlock& c) {
  s.IfAny("reason", c.reason);
}

template <typename A>
void Archive(A& a, BlockLifted& o) {
  a(o.left);
}
template <typename S>
void Show(S& s, const BlockLifted& o) {
  s.Word("outcome", o.Succeeded() ? "LIFTED" : "NOT_BLOCKED");
  Show(s, o.left);
}

template <typename A>
void Archive(A& /*a*/, ListBlocks& /*q*/) {}

template <typename A>
void Archive(A& a, BlocksView& v) {
  a(v.namespaces, v.others);
}
template <typename S>
void Show(S& s, const BlocksView& v) {
  s.List("namespaces", v.namespaces);
  s.Inner("others", v.others);
}

}  // namespace holdfast::core
