// From the sizes that leases have to those that they should have: who is asked to give, and who may
// take what is free already. Rates and bursts are settled one after the other, by the same rules.
#pragma once

#include <cstddef>
#include <vector>

#include "common/base/quota_size.h"

namespace holdfast::quota {

// How much an agent may lack before others must give. What moves costs entries in the log, and
// demand is never quite steady.
enum class Patience {
  kNone,     // it lacks what is always its own, or denies what the pool could serve
  kLittle,   // it denies requests: a fortieth of its target
  kUsual,    // a fiftieth of the pool or a twentieth of its target, at most a quarter of that
  kMuch,     // it has tokens and does not live on them: a quarter of its target
  kEndless,  // it needs nothing now, and others do
};

struct Change {
  MilliTokens acknowledged = 0;
  MilliTokens expected = 0;  // the size last offered; the acknowledged one if no offer is open
  MilliTokens target = 0;
  bool open = false;  // an offer is: nothing else can be offered
  Patience patience = Patience::kUsual;
  MilliTokens next = 0;  // the answer: what to offer now
};

class Settlement {
 public:
  // `free`: what no lease counts. Leases that have more than their target shrink to it, those with
  // the most first, until there is enough for those that lack something; if more is leased than
  // `total`, all of them. Leases grow only into what is free already, first those that have the
  // smallest part of their target.
  void Settle(MilliTokens total, MilliTokens free, std::vector<Change>& changes);

  // Which changes grow, in the order in which they took what was free. Valid until the next call.
  const std::vector<std::size_t>& growing() const { return growing_; }

 private:
  void Shrink(MilliTokens total, MilliTokens free, std::vector<Change>& changes);
  void Grow(MilliTokens total, MilliTokens free, std::vector<Change>& changes);

  std::vector<std::size_t> shrinking_;
  std::vector<std::size_t> growing_;
};

}  // namespace holdfast::quota
