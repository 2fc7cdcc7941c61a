// How the messages of sessions are stored and sent (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include "service/core/sessions/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, OpenSession& c) {
  a(c.request_id, c.owner, c.ttl, c.client, c.session_id);
}
template <typename S>
void Show(S& s, const OpenSession& c) {
  s.Id("request", c.request_id);
  s.Drawn("session", c.session_id);
  s.IfAny("owner", c.owner);
  s.IfAny("ttl", c.ttl);
}

template <typename A>
void Archive(A& a, KeepAlive& c) {
  a(c.session_id);
}
template <typename S>
void Show(S& s, const KeepAlive& c) {
  s.Id("session", c.session_id);
}

template <typename A>
void Archive(A& a, CloseSession& c) {
  a(c.session_id);
}
template <typename S>
void Show(S& s, const CloseSession& c) {
  s.Id("session", c.session_id);
}

template <typename A>
void Archive(A& a, SessionOpened& o) {
  a(o.session_id, o.ttl, o.remaining);
}
template <typename S>
void Show(S& s, const SessionOpened& o) {
  s.Word("outcome", "OPENED");
  s.Id("session", o.session_id);
  s("ttl", o.ttl);
  s("remaining", o.remaining);
}

template <typename A>
void Archive(A& a, SessionRefused& o) {
  a(o.reason, o.limit);
}
template <typename S>
void Show(S& s, const SessionRefused& o) {
  s.Word("outcome", SessionRefusalName(o.reason));
  s.IfAny("limit", o.limit);
}

template <typename A>
void Archive(A& a, SessionKept& o) {
  a(o.alive, o.remaining, o.cause, o.revocations);
}
template <typename S>
void Show(S& s, const SessionKept& o) {
  s.Word("outcome", o.alive ? "KEPT" : "NOT_KEPT");
  s("remaining", o.remaining);
  s("revocations", o.revocations);
  s.IfAny("cause", o.cause);
}

template <typename A>
void Archive(A& a, SessionClosed& o) {
  a(o.closed, o.cause);
}
template <typename S>
void Show(S& s, const SessionClosed& o) {
  s.Word("outcome", o.closed ? "CLOSED" : "NOT_CLOSED");
  s.IfAny("cause", o.cause);
}

template <typename A>
void Archive(A& a, DescribeSession& q) {
  a(q.name_space, q.session_id);
}

template <typename A>
void Archive(A& a, SessionView& v) {
  a(v.alive, v.owner, v.ttl, v.remaining, v.holds, v.waits, v.cause);
}
template <typename S>
void Show(S& s, const SessionView& v) {
  s("alive", v.alive);
  s.IfAny("cause", v.cause);
  if (v.alive) {
    s("owner", v.owner);
    s("ttl", v.ttl);
    s("remaining", v.remaining);
    s("holds", v.holds);
    s("waits", v.waits);
  }
}

}  // namespace holdfast::core
