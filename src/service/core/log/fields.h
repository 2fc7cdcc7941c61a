// How the messages about the log are stored and sent (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include "service/core/log/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, EpochStart& c) {
  a(c.epoch, c.grace);
}
template <typename S>
void Show(S& s, const EpochStart& c) {
  s("epoch", c.epoch);
  s.IfAny("grace", c.grace);
}

template <typename A>
void Archive(A& a, SetFeatureLevel& c) {
  a(c.level);
}
template <typename A>
void ArchiveAdded(A& a, SetFeatureLevel& c, std::uint32_t level) {
  if (level >= kBilledMarkLevel) {
    a(c.periods_since);
  }
}
template <typename S>
void Show(S& s, const SetFeatureLevel& c) {
  s("level", c.level);
}

template <typename A>
void Archive(A& a, RecoverState& c) {
  a(c.token_floor, c.block);
}
template <typename S>
void Show(S& s, const RecoverState& c) {
  s.Token("token_floor", c.token_floor);
  s.IfAny("block", c.block);
}

template <typename A>
void Archive(A& a, FeatureLevelSet& o) {
  a(o.accepted, o.level);
}
template <typename S>
void Show(S& s, const FeatureLevelSet& o) {
  s.Word("outcome", o.accepted ? "ACCEPTED" : "REFUSED");
  s("level", o.level);
}

template <typename A>
void Archive(A& /*a*/, NoSuchNamespace& /*o*/) {}
template <typename S>
void Show(S& s, const NoSuchNamespace& /*o*/) {
  s.Word("outcome", "NAMESPACE_NOT_FOUND");
}

template <typename A>
void Archive(A& a, StepDown& q) {
  a(q.epoch, q.principal, q.reason);
}
template <typename A>
void Archive(A& a, StepDownView& v) {
  a(v.stepping_down);
}
template <typename S>
void Show(S& s, const StepDownView& v) {
  s("stepping_down", v.stepping_down);
}

template <typename A>
void Archive(A& /*a*/, GetCounts& /*q*/) {}

template <typename A>
void Archive(A& a, CountsView& v) {
  a(v.resources, v.holds, v.waiters, v.sessions, v.request_ids, v.last_token, v.time,
    v.feature_level, v.expiry_lag, v.grants_blocked_for);
  // Only the response to another node has this field.
  if (A::kReading || v.feature_level_max != 0) {
    a.Later(v.feature_level_max);
  }
}
template <typename S>
void Show(S& s, const CountsView& v) {
  s("resources", v.resources);
  s("holds", v.holds);
  s("waiters", v.waiters);
  s("sessions", v.sessions);
  s("request_ids", v.request_ids);
  s("last_token", v.last_token);
  s.IfAny("expiry_lag", v.expiry_lag);
  s.IfAny("grants_blocked_for", v.grants_blocked_for);
}

}  // namespace holdfast::core
