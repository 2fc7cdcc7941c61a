// Admits, refuses and accounts for the large responses of a front.
#include "service/front/response_budget.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::front {

void ResponseBudget::Reserve(Owner owner, const std::string& caller, std::size_t bytes,
                             BootTime now) {
  HF_CHECK(bytes > 0 && bytes <= kCallerBytes, "a reservation fits into an empty budget");
  Entry& entry = entries_[owner];
  HF_CHECK(!entry.place.has_value(), "an owner waits for one response at a time");
  if (entry.unread_since.has_value()) {
    FreeRoom(entry);
  }
  if (!entry.has_room) {
    entry = {.caller = caller, .bytes = bytes};
  }
  entry.waiting_since = now;
  entry.place = waiting_.insert(waiting_.end(), owner);
  has_changed_ = true;
}

void ResponseBudget::Charge(Owner owner, std::size_t bytes, BootTime now) {
  const auto found = entries_.find(owner);
  if (found == entries_.end() || found->second.place.has_value()) {
    return;
  }
  Entry& entry = found->second;
  FreeRoom(entry);
  entry.bytes = std::max<std::size_t>(bytes, 1);
  entry.unread_since = now;
  TakeRoom(entry);
}

void ResponseBudget::Release(Owner owner) {
  const auto found = entries_.find(owner);
  if (found == entries_.end()) {
    return;
  }
  FreeRoom(found->second);
  if (found->second.place.has_value()) {
    waiting_.erase(*found->second.place);
  }
  entries_.erase(found);
}

ResponseBudget::Decisions ResponseBudget::Advance(BootTime now) {
  Decisions decisions;
  if (std::exchange(has_changed_, false)) {
    // A caller that has no response goes first, so that a few busy ones cannot keep it out.
    Admit(/*only_idle_callers=*/true, decisions.admitted);
    Admit(/*only_idle_callers=*/false, decisions.admitted);
  }
  if (has_waiting() && now >= next_check_) {
    next_check_ = now + kCheckInterval;
    FindOverdue(now, decisions);
  }
  return decisions;
}

void ResponseBudget::Admit(bool only_idle_callers, std::vector<Owner>& admitted) {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    Entry& entry = entries_.at(*at);
    if (!entry.has_room) {
      const auto found = used_by_caller_.find(entry.caller);
      const std::size_t used = found == used_by_caller_.end() ? 0 : found->second;
      if (used_bytes_ + entry.bytes > kTotalBytes || used + entry.bytes > kCallerBytes ||
          (only_idle_callers && used > 0)) {
        ++at;
        continue;
      }
      TakeRoom(entry);
    }
    entry.place.reset();
    admitted.push_back(*at);
    at = waiting_.erase(at);
  }
}

void ResponseBudget::FindOverdue(BootTime now, Decisions& decisions) {
  for (const auto& [owner, entry] : entries_) {
    if (entry.place.has_value() && now - entry.waiting_since >= kWaitMax) {
      decisions.refused.push_back(owner);
    } else if (entry.unread_since.has_value() && now - *entry.unread_since >= kReadMax) {
      decisions.stalled.push_back(owner);
    }
  }
  for (Owner owner : decisions.refused) {
    Release(owner);
  }
}

void ResponseBudget::TakeRoom(Entry& entry) {
  HF_CHECK(!entry.has_room, "a response is counted once");
  entry.has_room = true;
  used_bytes_ += entry.bytes;
  used_by_caller_[entry.caller] += entry.bytes;
}

void ResponseBudget::FreeRoom(Entry& entry) {
  if (!std::exchange(entry.has_room, false)) {
    return;
  }
  const auto used = used_by_caller_.find(entry.caller);
  HF_CHECK(used != used_by_caller_.end() && used->second >= entry.bytes, "its room was counted");
  used->second -= entry.bytes;
  if (used->second == 0) {
    used_by_caller_.erase(used);
  }
  used_bytes_ -= entry.bytes;
  has_changed_ = true;
}

}  // namespace holdfast::front
