// A request first checks that each old bucket is full, which stores nothing and needs no further
// round trip. If one is not, the request has spent nothing, and is sent again to pay that one too.
#include "agent/envoy/old_counts.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

namespace holdfast::envoy {
namespace {

using limits::Decision;
using limits::Reason;

bool IsStricter(const Decision& a, const Decision& b) {
  return std::tuple(a.admitted, a.remaining, b.debt) < std::tuple(b.admitted, b.remaining, a.debt);
}

class OldCountsRequest : public std::enable_shared_from_this<OldCountsRequest> {
 public:
  OldCountsRequest(limits::Limiter& limiter, std::vector<limits::Price> prices,
                   std::vector<OldCount> old_counts, BootTime deadline,
                   limits::Limiter::Callback done)
      : limiter_(limiter),
        prices_(std::move(prices)),
        checked_(std::move(old_counts)),
        deadline_(deadline),
        done_(std::move(done)) {}

  void Send();

 private:
  void OnDecided(const std::vector<Decision>& all);

  limits::Limiter& limiter_;
  const std::vector<limits::Price> prices_;
  std::vector<OldCount> paying_;
  std::vector<OldCount> checked_;
  const BootTime deadline_;
  const limits::Limiter::Callback done_;
};

void OldCountsRequest::Send() {
  std::vector<limits::Price> prices = prices_;
  for (const OldCount& old : paying_) {
    prices.push_back(old.price);
  }
  for (const OldCount& old : checked_) {
    limits::Price& check = prices.emplace_back(old.price);
    check.action = core::TakeAction::kCheck;
    check.cost = old.price.definition->spec.Capacity();
  }
  limiter_.Decide(std::move(prices), deadline_,
                  [self = shared_from_this()](const Result<std::vector<Decision>>& all) {
                    return all.ok() ? self->OnDecided(*all) : self->done_(all);
                  });
}

void OldCountsRequest::OnDecided(const std::vector<Decision>& all) {
  auto next = all.begin() + static_cast<std::ptrdiff_t>(prices_.size());
  std::vector<Decision> decisions(all.begin(), next);
  for (const OldCount& old : paying_) {
    const Decision& decision = *next++;
    // A decision without a limit says nothing about the remainder.
    if ((!decision.admitted || decision.limit.Capacity() > 0) &&
        IsStricter(decision, decisions[old.index])) {
      decisions[old.index] = decision;
    }
  }
  bool has_check_refused = false;
  for (OldCount& old : std::exchange(checked_, {})) {
    const Decision& decision = *next++;
    if (decision.admitted || decision.reason == Reason::kUnavailable ||
        decision.reason == Reason::kOverloaded) {
      checked_.push_back(std::move(old));
      continue;
    }
    has_check_refused = true;
    // Any other refusal means that there is no room for the bucket, so it has no count either.
    if (decision.reason == Reason::kEmpty || decision.reason == Reason::kAboveLimit) {
      paying_.push_back(std::move(old));
    }
  }
  if (has_check_refused && std::ranges::all_of(decisions, &Decision::admitted)) {
    return Send();
  }
  done_(std::move(decisions));
}

}  // namespace

void DecideWithOldCounts(limits::Limiter& limiter, std::vector<limits::Price> prices,
                         std::vector<OldCount> old_counts, BootTime deadline,
                         limits::Limiter::Callback done) {
  old_counts.resize(std::min(old_counts.size(), limits::kPricesMax - prices.size()));
  if (old_counts.empty()) {
    return limiter.Decide(std::move(prices), deadline, std::move(done));
  }
  std::make_shared<OldCountsRequest>(limiter, std::move(prices), std::move(old_counts), deadline,
                                     std::move(done))
      ->Send();
}

}  // namespace holdfast::envoy
