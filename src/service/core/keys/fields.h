// Lists the fields of the messages for Redis keys. Archive defines the stored and wire format, and
// Show how a message is displayed (service/core/fields.h). It never shows a key's value, because
// the value is enough to release the lock.
#pragma once

#include "service/core/keys/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, KeyStep& step) {
  a(step.resource, step.seen.token, step.seen.deadline, step.action, step.value, step.ttl);
}
template <typename S>
void Show(S& s, const KeyStep& step) {
  s("resource", step.resource);
  s.Word("step", KeyActionName(step.action));
  s.Token("seen_token", step.seen.token);
  s.IfAny("ttl", step.ttl);
}

template <typename A>
void Archive(A& a, ChangeKeys& c) {
  a(c.steps, c.owner, c.client, c.lease_id);
}
template <typename S>
void Show(S& s, const ChangeKeys& c) {
  s.IfAny("owner", c.owner);
  s.List("steps", c.steps);
}

template <typename A>
void Archive(A& a, KeepScript& c) {
  a(c.sha1, c.text);
}
template <typename S>
void Show(S& s, const KeepScript& c) {
  s("sha1", c.sha1);
}

template <typename A>
void Archive(A& a, AllotToken& c) {
  a(c.resource);
}
template <typename S>
void Show(S& /*s*/, const AllotToken& /*c*/) {}

template <typename A>
void Archive(A& a, FlushKeys& c) {
  a(c.from);
}
template <typename S>
void Show(S& s, const FlushKeys& c) {
  s.IfAny("from", c.from);
}

template <typename A>
void Archive(A& a, KeysFlushed& o) {
  a(o.ended, o.next);
}
template <typename S>
void Show(S& s, const KeysFlushed& o) {
  s.Word("outcome", "FLUSHED");
  s("ended", o.ended);
  s.IfAny("next", o.next);
}

template <typename A>
void Archive(A& a, KeysChanged& o) {
  a(o.done, o.repeated);
  // Earlier releases reject a longer outcome, and never ask for a token.
  if (A::kReading || o.token != 0) {
    a.Later(o.token);
  }
}
template <typename S>
void Show(S& s, const KeysChanged& o) {
  s.Word("outcome", o.done ? "CHANGED" : "OUTDATED");
  s.IfAny("repeated", o.repeated);
  if (o.token != 0) {
    s.Token("fencing_token", o.token);
  }
}

template <typename A>
void Archive(A& a, TokenAllotted& o) {
  a(o.token);
}
template <typename S>
void Show(S& s, const TokenAllotted& o) {
  s.Word("outcome", "ALLOTTED");
  s.Token("fencing_token", o.token);
}

template <typename A>
void Archive(A& a, ReadKeys& q) {
  a(q.name_space, q.resources, q.allow_stale);
}
template <typename A>
void Archive(A& a, FindScript& q) {
  a(q.sha1);
}

template <typename A>
void Archive(A& a, ScanKeys& q) {
  a(q.name_space, q.prefixes, q.from, q.cursor, q.page_size);
}

template <typename A>
void Archive(A& a, KeyNamesView& v) {
  a(v.names, v.next, v.cursor);
}
template <typename S>
void Show(S& s, const KeyNamesView& v) {
  s("names", static_cast<std::uint64_t>(v.names.size()));
  s.IfAny("next", v.next);
}

template <typename A>
void Archive(A& a, KeyState& k) {
  a(k.status, k.version.token, k.version.deadline, k.left, k.value, k.principal, k.owner);
}
template <typename S>
void Show(S& s, const KeyState& k) {
  s.Token("fencing_token", k.version.token);
  s.IfAny("left", k.left);
}
template <typename A>
void Archive(A& a, KeysView& v) {
  a(v.keys);
}
template <typename S>
void Show(S& s, const KeysView& v) {
  s.List("keys", v.keys);
}

template <typename A>
void Archive(A& a, ScriptView& v) {
  a(v.text);
}
template <typename S>
void Show(S& s, const ScriptView& v) {
  s("known", v.text.has_value());
}

}  // namespace holdfast::core
