// Defines how the tally messages are serialized and displayed.
#pragma once

#include "tests/trial_part/messages.h"

namespace holdfast::core {

template <typename A>
void Archive(A& a, CountUp& c) {
  a(c.tally, c.by);
}
template <typename S>
void Show(S& s, const CountUp& c) {
  s("by", c.by);
}

template <typename A>
void Archive(A& a, DropTally& c) {
  a(c.tally);
}
template <typename A>
void ArchiveAdded(A& a, DropTally& c, std::uint32_t level) {
  if (level >= 9) {
    a(c.reason);
  }
}
template <typename S>
void Show(S& /*s*/, const DropTally& /*c*/) {}

template <typename A>
void Archive(A& a, Counted& o) {
  a(o.sum);
}
template <typename S>
void Show(S& s, const Counted& o) {
  s.Word("outcome", "COUNTED");
  s("sum", o.sum);
}

template <typename A>
void Archive(A& a, ReadTally& q) {
  a(q.name_space, q.tally);
}
template <typename A>
void Archive(A& a, TallyView& v) {
  a(v.sum);
}
template <typename S>
void Show(S& s, const TallyView& v) {
  s("sum", v.sum);
}

}  // namespace holdfast::core
