// Lists the fields of the messages for Lease objects. Archive defines the stored and wire format,
// and Show how a message is displayed (service/core/fields.h).
#pragma once

#include "service/core/kubernetes/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, LeaseContent& c) {
  a(c.holder, c.transitions, c.labels, c.document);
}
template <typename A>
void Archive(A& a, OtherHolder& h) {
  a(h.owner, h.since, h.renewed, h.ttl);
}
template <typename A>
void Archive(A& a, LeasePreconditions& p) {
  a(p.version, p.uid);
}

template <typename A>
void Archive(A& a, LeaseObject& o) {
  a(o.name_space, o.name, o.uid, o.created, o.version, o.token, o.content, o.other_holder);
}
template <typename S>
void Show(S& s, const LeaseObject& o) {
  s("namespace", o.name_space);
  s("resource", o.name);
  s("version", o.version);
  s.IfAny("holder", o.content.holder);
}

template <typename A>
void Archive(A& a, WriteLease& c) {
  a(c.resource, c.create, c.expected, c.content, c.ttl, c.lease_id);
}
template <typename S>
void Show(S& s, const WriteLease& c) {
  s.IfAny("owner", c.content.holder);
  s.IfAny("create", c.create);
  s.IfAny("version", c.expected.version);
  s.IfAny("ttl", c.ttl);
}

template <typename A>
void Archive(A& a, DeleteLease& c) {
  a(c.resource, c.expected, c.as_admin);
}
template <typename S>
void Show(S& s, const DeleteLease& c) {
  s.IfAny("version", c.expected.version);
  s.IfAny("as_admin", c.as_admin);
}

template <typename A>
void Archive(A& a, LeaseChanged& o) {
  a(o.result, o.created, o.token, o.ttl, o.object);
}
template <typename S>
void Show(S& s, const LeaseChanged& o) {
  s.Word("outcome", LeaseResultName(o.result));
  if (o.token != 0) {
    s.Token("fencing_token", o.token);
  }
}

template <typename A>
void Archive(A& a, ReadLeases& q) {
  a(q.name_space, q.name, q.after_namespace, q.after_name, q.page_size);
}
template <typename A>
void Archive(A& a, LeasesView& v) {
  a(v.objects, v.more, v.version);
}
template <typename S>
void Show(S& s, const LeasesView& v) {
  s.List("objects", v.objects);
  s.IfAny("more", v.more);
}

template <typename A>
void Archive(A& a, ReadLeaseChanges& q) {
  a(q.name_space, q.name, q.after);
}
template <typename A>
void Archive(A& a, LeaseChange& c) {
  a(c.kind, c.object, c.labels_before);
}
template <typename S>
void Show(S& s, const LeaseChange& c) {
  Show(s, c.object);
}
template <typename A>
void Archive(A& a, LeaseChangesView& v) {
  a(v.expired, v.changes, v.more, v.version, v.lock_without_object);
}
template <typename S>
void Show(S& s, const LeaseChangesView& v) {
  s.IfAny("expired", v.expired);
  s.List("changes", v.changes);
}

}  // namespace holdfast::core
