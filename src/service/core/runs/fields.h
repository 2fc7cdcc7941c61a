// How the messages about runs are stored (Archive) and shown (Show, see service/core/fields.h).
#pragma once

#include "service/core/runs/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, CheckRun& c) {
  a(c.resource, c.key, c.remember, c.period, c.stamp);
}
template <typename S>
void Show(S& s, const CheckRun& c) {
  s.IfAny("period", c.period);
}

template <typename A>
void Archive(A& a, RecordRun& c) {
  a(c.resource, c.lease_id, c.key, c.remember);
}
template <typename S>
void Show(S& s, const RecordRun& c) {
  s.Id("lease", c.lease_id);
  s("key", c.key);
  s("remember", c.remember);
}

template <typename A>
void Archive(A& a, RunDone& o) {
  a(o.key, o.owner, o.token, o.succeeded_at);
}
template <typename S>
void Show(S& s, const RunDone& o) {
  s.Word("outcome", "DONE");
  s("key", o.key);
  s("owner", o.owner);
  s.Token("fencing_token", o.token);
  s("succeeded_at", o.succeeded_at);
}

template <typename A>
void Archive(A& a, RunDue& o) {
  a(o.key, o.remember);
}
template <typename S>
void Show(S& s, const RunDue& o) {
  s.Word("outcome", "DUE");
  s("key", o.key);
  s("remember", o.remember);
}

template <typename A>
void Archive(A& a, RunRecorded& o) {
  a(o.recorded, o.cause);
}
template <typename S>
void Show(S& s, const RunRecorded& o) {
  s.Word("outcome", o.recorded ? "RECORDED" : "NOT_RECORDED");
  s.IfAny("cause", o.cause);
}

}  // namespace holdfast::core
