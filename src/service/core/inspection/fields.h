// How the searches are encoded (Archive) and shown (Show, see service/core/fields.h).
#pragma once

#include "service/core/inspection/messages.h"
#include "service/core/locks/fields.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, Visibility& v) {
  a(v.principal, v.namespaces, v.prefixes);
}
template <typename A>
void Archive(A& a, Cursor& c) {
  a(c.name_space, c.resource, c.position, c.slot, c.slot_token, c.waiter);
}
template <typename A>
void ArchiveSearch(A& a, Search& q) {
  a(q.visibility, q.only_namespace, q.page_size, q.from, q.contains);
}
template <typename A>
void Archive(A& a, SearchLocks& q) {
  ArchiveSearch(a, q);
  a(q.prefix, q.owner, q.host, q.order, q.elections, q.session_number);
}
template <typename A>
void Archive(A& a, ListWaits& q) {
  ArchiveSearch(a, q);
  a(q.host, q.session_number);
}
template <typename A>
void Archive(A& a, ListSessions& q) {
  ArchiveSearch(a, q);
  a(q.owner, q.agents, q.fingerprint, q.session_number);
}

template <typename A>
void Archive(A& a, LockRow& r) {
  a(r.name_space, r.lock, r.matching_waiter, r.waiter_metadata);
  // A search never leaves its node, so its rows have no older form.
  ArchiveAdded(a, r.lock, kSharedLocksLevel);
  if (r.matching_waiter.has_value()) {
    a(r.matching_waiter->share);
  }
}
template <typename S>
void Show(S& s, const LockRow& r) {
  s("namespace", r.name_space);
  Show(s, ListedResource{r.lock});
}

template <typename A>
void Archive(A& a, WaitRow& r) {
  a(r.name_space, r.resource, r.waiter, r.metadata, r.holder_owner, r.queue_length, r.waiter.share,
    r.sharing);
}
template <typename S>
void Show(S& s, const WaitRow& r) {
  s("namespace", r.name_space);
  s("resource", r.resource);
  Show(s, r.waiter);
}

template <typename A>
void Archive(A& a, SessionRow& r) {
  a(r.name_space, r.number, r.fingerprint, r.owner, r.principal, r.ttl, r.remaining, r.holds,
    r.waits);
}
template <typename S>
void Show(S& s, const SessionRow& r) {
  s("namespace", r.name_space);
  s("number", r.number);
  s("owner", r.owner);
}

template <typename A, typename Row>
void Archive(A& a, PageView<Row>& v) {
  a(v.rows, v.next);
}
template <typename S, typename Row>
void Show(S& s, const PageView<Row>& v) {
  s.List("rows", v.rows);
  s.IfAny("more", v.next.has_value());
}

}  // namespace holdfast::core
