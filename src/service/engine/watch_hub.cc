#include "service/engine/watch_hub.h"

#include <algorithm>
#include <utility>

namespace holdfast::engine {
namespace {

// A standby that lags further behind also gives its watchers a gap, which does no harm.
constexpr Duration kLagMax = Seconds(3);

bool IsOfLocks(const core::Event& event) {
  return !event.resource.empty() && event.kind < core::PartKind<core::EventKind>(1, 0);
}

bool IsMessage(const core::Event& event) {
  return event.kind == core::KeyMessages::kPublished;
}

bool IsRevocation(const core::Event& event) {
  return event.cause == core::Cause::kBroken;
}

}  // namespace

void WatchHub::StartAt(std::uint64_t index) {
  const std::lock_guard lock(mutex_);
  last_index_ = index;
  history_from_ = index;
}

void WatchHub::Skip(std::uint64_t index) {
  Watchers to_wake;
  {
    const std::lock_guard lock(mutex_);
    history_.clear();
    oldest_ = 0;
    last_index_ = index;
    history_from_ = index;
    for (const auto& [id, watcher] : watchers_) {
      if (watcher->ended) {
        continue;
      }
      if (watcher->buffer.empty()) {
        to_wake.push_back(watcher);
      }
      watcher->buffer.clear();
      watcher->buffer.emplace_back(WatchGap{watcher->index_base + index});
    }
  }
  for (const auto& watcher : to_wake) {
    watcher->wake();
  }
}

void WatchHub::End(const Error& why) {
  Watchers to_wake;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [id, watcher] : watchers_) {
      if (!std::exchange(watcher->ended, true)) {
        watcher->buffer.emplace_back(
            WatchGap{watcher->index_base + last_index_, std::make_shared<const Error>(why)});
        to_wake.push_back(watcher);
      }
    }
  }
  for (const auto& watcher : to_wake) {
    watcher->wake();
  }
}

Result<std::uint64_t> WatchHub::Resolve(std::string& name_space) const {
  if (const auto alias = domains_.aliases.find(name_space); alias != domains_.aliases.end()) {
    name_space = alias->second;
  }
  const auto base = domains_.index_bases.find(core::DomainOf(name_space));
  return base == domains_.index_bases.end() ? Result<std::uint64_t>(0) : base->second;
}

void WatchHub::Show(Domains domains) {
  Watchers to_wake;
  {
    const std::lock_guard lock(mutex_);
    domains_ = std::move(domains);
    for (const auto& [id, watcher] : watchers_) {
      std::string name_space = watcher->asked;
      const Result<std::uint64_t> base = Resolve(name_space);
      if (watcher->ended ||
          (base.ok() && *base == watcher->index_base && name_space == watcher->filter.name_space)) {
        continue;
      }
      const Error anew{
          ErrorCode::kUnavailable,
          "the namespace was moved or recovered, or its alias changed; start the watch again",
          "namespace",
          {}};
      watcher->ended = true;
      watcher->buffer.clear();  // what came with the same batch may be too late to be true
      watcher->buffer.emplace_back(
          WatchGap{watcher->index_base + last_index_,
                   std::make_shared<const Error>(base.ok() ? anew : base.error())});
      to_wake.push_back(watcher);
    }
  }
  for (const auto& watcher : to_wake) {
    watcher->wake();
  }
}

WatchHub::Subscription WatchHub::Subscribe(WatchFilter filter, std::uint64_t after_index,
                                           std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  const bool is_subscriber = filter.topic == WatchTopic::kMessages;
  if ((is_subscriber ? subscribers_ : watchers_.size() - subscribers_) >= kWatchersMax ||
      (is_subscriber && !filter.exact && of_channel_prefix_.size() >= kPatternSubscribersMax)) {
    return {.refusal = {ErrorCode::kOverloaded, "too many watches", {}, {}}};
  }
  auto watcher = std::make_shared<Watcher>();
  watcher->asked = filter.name_space;
  const Result<std::uint64_t> base = Resolve(filter.name_space);
  if (!base.ok()) {
    return {.refusal = base.error()};
  }
  const std::uint64_t started_at = after_index == 0 ? *base + last_index_ : after_index;
  watcher->filter = std::move(filter);
  watcher->index_base = *base;
  watcher->wake = std::move(wake);
  const bool of_another_log =
      !domains_.index_bases.empty() && after_index >> kEpochShift != *base >> kEpochShift;
  if (after_index != 0 && of_another_log) {
    watcher->buffer.emplace_back(WatchGap{*base + last_index_});
  } else if (after_index != 0) {
    after_index -= *base;
    watcher->after = after_index;
    if (after_index > last_index_) {
      ahead_.push_back(watcher);
    } else if (after_index < history_from_) {
      watcher->buffer.emplace_back(WatchGap{*base + history_from_});
    }
    Watchers ignored;  // its owner has not asked for anything yet
    for (std::size_t i = 0; i < history_.size(); ++i) {
      const Past& past = history_[(oldest_ + i) % history_.size()];
      if (past.index > after_index && Matches(watcher->filter, past.event)) {
        Offer(watcher, {past.index, past.at, std::make_shared<const core::Event>(past.event)},
              ignored);
      }
    }
  }
  if (watcher->filter.exact) {
    const Key key(watcher->filter.name_space, watcher->filter.prefix);
    ExactWatchersLike(watcher->filter)[key].push_back(watcher);
  } else {
    WatchersLike(watcher->filter).push_back(watcher);
  }
  subscribers_ += is_subscriber ? 1 : 0;
  Subscription subscription{next_id_++, started_at};
  watchers_.emplace(subscription.id, std::move(watcher));
  return subscription;
}

std::map<WatchHub::Key, WatchHub::Watchers>& WatchHub::ExactWatchersLike(
    const WatchFilter& filter) {
  return filter.topic == WatchTopic::kMessages ? of_channel_ : exact_;
}

WatchHub::Watchers& WatchHub::WatchersLike(const WatchFilter& filter) {
  if (filter.topic == WatchTopic::kMessages) {
    return of_channel_prefix_;
  }
  return filter.revocations ? of_revocations_ : prefix_;
}

void WatchHub::Unsubscribe(WatchId id) {
  const std::lock_guard lock(mutex_);
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) {
    return;
  }
  const std::shared_ptr<Watcher> watcher = found->second;
  if (watcher->filter.exact) {
    std::map<Key, Watchers>& exact = ExactWatchersLike(watcher->filter);
    const auto named = exact.find(Key(watcher->filter.name_space, watcher->filter.prefix));
    std::erase(named->second, watcher);
    if (named->second.empty()) {
      exact.erase(named);
    }
  } else {
    std::erase(WatchersLike(watcher->filter), watcher);
  }
  std::erase(ahead_, watcher);
  subscribers_ -= watcher->filter.topic == WatchTopic::kMessages ? 1 : 0;
  watchers_.erase(found);
}

std::vector<WatchItem> WatchHub::Take(WatchId id, std::size_t max) {
  const std::lock_guard lock(mutex_);
  std::vector<WatchItem> items;
  const auto found = watchers_.find(id);
  if (found == watchers_.end()) {
    return items;
  }
  std::deque<WatchItem>& buffer = found->second->buffer;
  while (!buffer.empty() && items.size() < max) {
    items.push_back(std::move(buffer.front()));
    buffer.pop_front();
  }
  return items;
}

bool WatchHub::Matches(const WatchFilter& filter, const core::Event& event) {
  if (event.name_space != filter.name_space || (filter.revocations && !IsRevocation(event)) ||
      filter.topic == (IsMessage(event) ? WatchTopic::kLocks : WatchTopic::kMessages)) {
    return false;
  }
  return filter.exact ? event.resource == filter.prefix
                      : event.resource.compare(0, filter.prefix.size(), filter.prefix) == 0;
}

void WatchHub::Offer(const std::shared_ptr<Watcher>& watcher, const WatchedEvent& item,
                     Watchers& to_wake) {
  std::deque<WatchItem>& buffer = watcher->buffer;
  if (item.index <= watcher->after || watcher->ended) {
    return;
  }
  const std::uint64_t index = watcher->index_base + item.index;
  if (buffer.empty()) {
    to_wake.push_back(watcher);
  } else if (buffer.size() >= kBufferMax) {
    // Everything that waits is given up for one marker: the watcher has to read the state anyway.
    buffer.clear();
    buffer.emplace_back(WatchGap{.index = index, .overflowed = true});
    return;
  } else if (const auto* gap = std::get_if<WatchGap>(&buffer.back());
             gap != nullptr && index <= gap->index) {
    return;  // part of the state that the watcher reads because of the gap
  }
  buffer.emplace_back(WatchedEvent{index, item.at, item.event});
}

void WatchHub::ResetLostPositions(WallTime at, Watchers& to_wake) {
  std::erase_if(ahead_, [&](const std::shared_ptr<Watcher>& watcher) {
    if (watcher->after <= last_index_ || watcher->ended) {
      return true;
    }
    watcher->ahead_since = watcher->ahead_since.value_or(at);
    if (std::chrono::abs(at - *watcher->ahead_since) < kLagMax) {
      return false;
    }
    watcher->after = last_index_;
    watcher->buffer.emplace_back(WatchGap{watcher->index_base + last_index_});
    to_wake.push_back(watcher);
    return true;
  });
}

void WatchHub::OfferToAll(std::uint64_t index, WallTime at, const core::Event& event,
                          Watchers& to_wake) {
  WatchedEvent item{index, at, nullptr};  // copied for the first that wants it
  const auto offer = [&](const std::shared_ptr<Watcher>& watcher) {
    if (item.event == nullptr) {
      item.event = std::make_shared<const core::Event>(event);
    }
    Offer(watcher, item, to_wake);
  };
  if (const auto& exact = IsMessage(event) ? of_channel_ : exact_; !exact.empty()) {
    const auto named = exact.find(Key(event.name_space, event.resource));
    if (named != exact.end()) {
      std::for_each(named->second.begin(), named->second.end(), offer);
    }
  }
  const auto offer_to_matching = [&](const Watchers& watchers) {
    for (const auto& watcher : watchers) {
      if (Matches(watcher->filter, event)) {
        offer(watcher);
      }
    }
  };
  offer_to_matching(prefix_);
  if (IsRevocation(event)) {
    offer_to_matching(of_revocations_);
  } else if (IsMessage(event)) {
    offer_to_matching(of_channel_prefix_);
  }
}

void WatchHub::Keep(std::uint64_t index, WallTime at, core::Event& event) {
  if (history_.size() < kHistoryMax) {
    history_.push_back({index, at, std::move(event)});
    return;
  }
  Past& past = history_[oldest_];
  oldest_ = (oldest_ + 1) % kHistoryMax;
  history_from_ = past.index;
  past.index = index;
  past.at = at;
  past.event = std::move(event);
}

void WatchHub::Publish(std::uint64_t index, WallTime at, std::vector<core::Event>& events) {
  Watchers to_wake;
  {
    const std::lock_guard lock(mutex_);
    last_index_ = index;
    ResetLostPositions(at, to_wake);
    for (core::Event& event : events) {
      if (!IsOfLocks(event) && !IsMessage(event)) {
        continue;
      }
      OfferToAll(index, at, event, to_wake);
      Keep(index, at, event);
    }
  }
  for (const auto& watcher : to_wake) {
    watcher->wake();
  }
}

std::size_t WatchHub::watchers() const {
  const std::lock_guard lock(mutex_);
  return watchers_.size();
}

}  // namespace holdfast::engine
