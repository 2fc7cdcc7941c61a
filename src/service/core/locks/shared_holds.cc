#include "service/core/locks/shared_holds.h"

#include <iterator>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::core {

std::uint32_t SlotNumbers::LowestFree() const {
  return runs_.empty() || runs_.begin()->first > 0 ? 0 : runs_.begin()->second;
}

bool SlotNumbers::Contains(std::uint32_t number) const {
  const auto next = runs_.upper_bound(number);
  return next != runs_.begin() && number < std::prev(next)->second;
}

void SlotNumbers::Take(std::uint32_t number) {
  std::uint32_t end = number + 1;
  auto next = runs_.upper_bound(number);
  if (next != runs_.end() && next->first == end) {
    end = next->second;
    next = runs_.erase(next);
  }
  if (next == runs_.begin() || std::prev(next)->second < number) {
    runs_.emplace_hint(next, number, end);
    return;
  }
  HF_CHECK(std::prev(next)->second == number, "a slot is never held twice");
  std::prev(next)->second = end;
}

void SlotNumbers::Release(std::uint32_t number) {
  auto run = runs_.upper_bound(number);
  HF_CHECK(run != runs_.begin() && number < std::prev(run)->second, "the slot is in use");
  --run;
  const std::uint32_t end = std::exchange(run->second, number);
  const auto next = run->first == number ? runs_.erase(run) : std::next(run);
  if (number + 1 < end) {
    runs_.emplace_hint(next, number + 1, end);
  }
}

bool SharedHolds::KeepsLimits(const Share& share) const {
  const auto is_within = [&](std::uint32_t limit) {
    return limit == 0 || permits_ + share.permits <= limit;
  };
  return is_within(share.limit) && (is_within(LowestLimit()) || Planted(Bug::kIgnoresOtherLimits));
}

bool SharedHolds::Fits(const Share& share, std::uint32_t holds_max) const {
  return !IsFull(holds_max) && KeepsLimits(share);
}

void SharedHolds::Add(Token token, Slot lease, const Share& share) {
  HF_CHECK(KeepsLimits(share), "a shared hold begins only if it fits");
  HF_CHECK(current_.empty() || current_.rbegin()->first < token, "tokens rise");
  if (generation_ == 0 || Planted(Bug::kReaderFenceIsOwnToken)) {
    generation_ = token;
  }
  SharedHold hold{.share = share, .generation = generation_};
  if (share.HasSlot()) {
    // Each slot uses a permit, and one more permit fits into the limit.
    hold.slot = slots_.LowestFree();
    HF_CHECK(*hold.slot < share.limit, "a slot is below its holder's limit");
  }
  Reserve(hold);
  current_.emplace_hint(current_.end(), token, Current{lease, hold});
}

SharedHold SharedHolds::Remove(Token token, std::optional<Timestamp> delay_until) {
  const auto found = current_.find(token);
  HF_CHECK(found != current_.end(), "only a current hold ends");
  const SharedHold hold = found->second.hold;
  current_.erase(found);
  if (current_.empty()) {
    EndGeneration();
  }
  if (!delay_until.has_value()) {
    Unreserve(hold);
    return hold;
  }
  SharedHold& delayed = delays_[{*delay_until, token}] = hold;
  if (Planted(Bug::kSlotReusedDuringDelay) && hold.slot.has_value()) {
    slots_.Release(*hold.slot);
    delayed.slot.reset();
  }
  return hold;
}

void SharedHolds::EndFirstDelay() {
  HF_CHECK(!delays_.empty(), "only a lock-delay that is running ends");
  Unreserve(delays_.begin()->second);
  delays_.erase(delays_.begin());
}

void SharedHolds::Reserve(const SharedHold& hold) {
  permits_ += hold.share.permits;
  if (hold.share.limit != 0) {
    ++limits_[hold.share.limit];
  }
  if (hold.slot.has_value()) {
    slots_.Take(*hold.slot);
  }
}

void SharedHolds::Unreserve(const SharedHold& hold) {
  HF_CHECK(permits_ >= hold.share.permits, "the permits of a hold are counted");
  permits_ -= hold.share.permits;
  if (hold.share.limit != 0) {
    const auto limit = limits_.find(hold.share.limit);
    HF_CHECK(limit != limits_.end(), "the limit of a hold is counted");
    if (--limit->second == 0) {
      limits_.erase(limit);
    }
  }
  if (hold.slot.has_value()) {
    slots_.Release(*hold.slot);
  }
}

bool SharedHolds::MayRestore(const SharedHold& hold) const {
  return Check(hold.share).ok() && KeepsLimits(hold.share) &&
         (!hold.slot.has_value() ||
          (*hold.slot < hold.share.limit && !slots_.Contains(*hold.slot)));
}

bool SharedHolds::RestoreHolder(Token token, const Current& current) {
  if (!MayRestore(current.hold) || !current_.emplace(token, current).second) {
    return false;
  }
  Reserve(current.hold);
  return true;
}

bool SharedHolds::RestoreDelay(Timestamp until, Token token, const SharedHold& hold) {
  if (!MayRestore(hold) || !delays_.emplace(std::pair(until, token), hold).second) {
    return false;
  }
  Reserve(hold);
  return true;
}

SharingView SharedHolds::View() const {
  return {.holders = holders(),
          .delayed = static_cast<std::uint32_t>(delays_.size()),
          .permits = permits_,
          .limit = LowestLimit()};
}

const char* SharedHolds::FindInconsistency() const {
  SharedHolds recount;
  bool is_valid = true;
  for (const auto& [token, current] : current_) {
    is_valid =
        is_valid && recount.RestoreHolder(token, current) && current.hold.generation <= token;
  }
  for (const auto& [key, hold] : delays_) {
    is_valid = is_valid && recount.RestoreDelay(key.first, key.second, hold);
  }
  if (!is_valid) {
    return "exceed a limit, or have a wrong slot or generation";
  }
  if (empty() || (current_.empty() && generation_ != 0)) {
    return "have outlasted their last holder";
  }
  return recount.permits_ == permits_ && recount.limits_ == limits_ && recount.slots_ == slots_
             ? nullptr
             : "are miscounted";
}

}  // namespace holdfast::core
