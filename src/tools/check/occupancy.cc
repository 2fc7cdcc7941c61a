#include "tools/check/occupancy.h"

#include <algorithm>
#include <limits>

namespace holdfast::check {
namespace {

constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();

std::uint64_t LimitOf(const core::Share& share) {
  return share.limit == 0 ? kUnlimited : share.limit;
}

}  // namespace

template <typename Visit>
void Occupancy::ForEachCounted(Timestamp now, const Visit& visit) const {
  std::ranges::for_each(current_, visit);
  for (const Hold& hold : delayed_) {
    if (now <= hold.delay->earliest_end) {
      visit(hold);
    }
  }
}

std::string Occupancy::WhyNotFit(const std::optional<core::Share>& share, std::uint32_t holders_max,
                                 Timestamp now) const {
  if (!current_.empty() && !(share.has_value() && current_.front().claim.share.has_value())) {
    return "I1: a grant is not compatible with a current hold";
  }
  bool is_compatible = true;
  std::uint64_t holds = 1;
  std::uint64_t permits = share.has_value() ? share->permits : 0;
  std::uint64_t limit = share.has_value() ? LimitOf(*share) : kUnlimited;
  ForEachCounted(now, [&](const Hold& hold) {
    if (!share.has_value() || !hold.claim.share.has_value()) {
      is_compatible = false;
      return;
    }
    ++holds;
    permits += hold.claim.share->permits;
    limit = std::min(limit, LimitOf(*hold.claim.share));
  });
  if (!is_compatible) {
    return "the lock-delay is not kept";
  }
  if (permits > limit) {
    return "H2: " + std::to_string(permits) + " permits are in use under a limit of " +
           std::to_string(limit);
  }
  return share.has_value() && holds > holders_max ? "H2: the holds exceed holders_per_resource"
                                                  : "";
}

bool Occupancy::SurelyFits(const std::optional<core::Share>& share,
                           std::uint32_t holders_max) const {
  return WhyNotFit(share, holders_max, Timestamp::min()).empty();
}

std::string Occupancy::WhyNotSlot(const core::Share& share, std::optional<std::uint32_t> slot,
                                  Timestamp now) const {
  if (slot.has_value() != (share.limit != 0 && share.permits == 1)) {
    return "H8: exactly the holds with a limit and one permit must have a slot";
  }
  if (!slot.has_value()) {
    return {};
  }
  const std::string subject = "H8: slot " + std::to_string(*slot);
  if (*slot >= share.limit) {
    return subject + " is not below its holder's limit";
  }
  bool is_taken = false;
  ForEachCounted(now, [&](const Hold& hold) { is_taken = is_taken || hold.slot == slot; });
  if (is_taken) {
    return subject + " is granted while it is held or in its lock-delay";
  }
  // No slot is listed twice, so all lower ones are in use exactly if there are this many.
  std::uint32_t lower = 0;
  ForEachCounted(Timestamp::min(), [&](const Hold& hold) {
    lower += hold.slot.has_value() && *hold.slot < *slot ? 1 : 0;
  });
  return lower < *slot ? subject + " is granted while a lower one is free" : "";
}

const Occupancy::Hold& Occupancy::Add(Hold hold) {
  // The grant proves that the lock-delays which would have prevented it are over.
  std::erase_if(delayed_, [&](const Hold& ended) {
    return !hold.claim.share.has_value() || !ended.claim.share.has_value() ||
           (hold.slot.has_value() && ended.slot == hold.slot);
  });
  if (hold.claim.share.has_value()) {
    if (current_.empty() || generation_recoveries_ != hold.claim.recoveries) {
      generation_ = hold.token;
      generation_recoveries_ = hold.claim.recoveries;
    }
    hold.generation = generation_;
  }
  return current_.emplace_back(hold);
}

void Occupancy::End(const Id128& lease, std::optional<DelayRange> delay) {
  const auto found = std::ranges::find(current_, lease, &Hold::lease);
  if (delay.has_value()) {
    delayed_.emplace_back(*found).delay = delay;
  }
  current_.erase(found);
}

void Occupancy::ForgetDelaysBefore(Timestamp now) {
  std::erase_if(delayed_, [&](const Hold& hold) { return hold.delay->latest_end < now; });
}

void Occupancy::WaiveDelays() {
  for (Hold& hold : delayed_) {
    hold.delay->earliest_end = Timestamp::min();
  }
}

const Occupancy::Hold* Occupancy::Find(const Id128& lease) const {
  const auto found = std::ranges::find(current_, lease, &Hold::lease);
  return found == current_.end() ? nullptr : &*found;
}

bool Occupancy::IsSurelyDelayed(Timestamp now) const {
  return std::ranges::any_of(delayed_,
                             [&](const Hold& hold) { return now <= hold.delay->earliest_end; });
}

}  // namespace holdfast::check
