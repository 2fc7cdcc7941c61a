// How the messages about runs are stored (Archive) and shown (Show, see service/core/fields.h).
#pragma once

#include "service/core/runs/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, CallPeriod& c) {
  a(c.elapsed, c.calendar, c.time_zone);
}

template <typename A>
void Archive(A& a, CheckRun& c) {
  a(c.resource, c.key, c.remember, c.period, c.stamp);
}
template <typename A>
void ArchiveAdded(A& a, CheckRun& c, std::uint32_t level) {
  if (level >= kCalendarLevel) {
    a(c.call);
  }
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
void Archive(A& a, ForgetRun& c) {
  a(c.resource, c.key, c.reason);
}
template <typename S>
void Show(S& s, const ForgetRun& c) {
  s("key", c.key);
  s.IfAny("reason", c.reason);
}

template <typename A>
void Archive(A& a, RunDone& o) {
  a(o.key, o.owner, o.token, o.succeeded_at);
}
template <typename S>
void ShowSuccess(S& s, const RunDone& o) {
  s("key", o.key);
  s("owner", o.owner);
  s.Token("fencing_token", o.token);
  s("succeeded_at", o.succeeded_at);
}
template <typename S>
void Show(S& s, const RunDone& o) {
  s.Word("outcome", "DONE");
  ShowSuccess(s, o);
}

template <typename A>
void Archive(A& a, RunDue& o) {
  a(o.key, o.remember);
}
template <typename A>
void ArchiveAdded(A& a, RunDue& o, std::uint32_t level) {
  if (level >= kCalendarLevel) {
    a(o.time_left);
  }
}
template <typename S>
void Show(S& s, const RunDue& o) {
  s.Word("outcome", o.IsMissed() ? "MISSED" : "DUE");
  s("key", o.key);
  s("remember", o.remember);
  s.IfAny("time_left", o.time_left.value_or(Duration{}));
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

template <typename A>
void Archive(A& a, RunForgotten& o) {
  a(o.forgotten);
}
template <typename S>
void Show(S& s, const RunForgotten& o) {
  s.Word("outcome", o.forgotten ? "FORGOTTEN" : "NO_RECORD");
}

template <typename A>
void Archive(A& a, ListRuns& q) {
  a(q.name_space, q.prefix, q.last_only, q.page_size, q.from);
}

template <typename A>
void Archive(A& a, RunView& v) {
  a(v.resource, v.run, v.remaining);
}
template <typename S>
void Show(S& s, const RunView& v) {
  s("resource", v.resource);
  ShowSuccess(s, v.run);
  s("remaining", v.remaining);
}

template <typename A>
void Archive(A& a, CopiedRun& r) {
  a(r.number, r.name_space, r.resource, r.principal, r.lease_id, r.run, r.remaining);
}

template <typename A>
void Archive(A& a, RunsView& v) {
  a(v.runs, v.next);
}
template <typename S>
void Show(S& s, const RunsView& v) {
  s.List("runs", v.runs);
  s.IfAny("next", v.next);
}

}  // namespace holdfast::core
