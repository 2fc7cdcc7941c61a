// Fan-out of events to watchers. Each watcher has a bounded buffer: one that is too slow loses
// events, gets a gap marker with the log position from which it sees everything again, and reads
// the state anew. So no watcher can hold memory or slow the engine down.
//
// A short history of all events serves watchers that come back with the position they had seen;
// older positions start with a gap. So do positions that the log does not reach soon, because they
// come from before a restore.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "holdfast/result.h"
#include "service/core/event.h"

namespace holdfast::engine {

// Says whether a watcher gets the events of locks, the messages of Redis channels, or both.
enum class WatchTopic : std::uint8_t { kLocks, kMessages, kBoth };

struct WatchFilter {
  std::string name_space;
  std::string prefix;
  bool exact = false;        // only the resource named exactly `prefix`
  bool revocations = false;  // only of leases that are broken; costs other events nothing
  WatchTopic topic = WatchTopic::kLocks;
};

struct WatchedEvent {
  std::uint64_t index = 0;
  WallTime at{};
  std::shared_ptr<const core::Event> event;
};

// Events up to and including `index` may be missing.
struct WatchGap {
  std::uint64_t index = 0;
  // Nothing follows, for this reason: the namespace is of a domain that is not served here any
  // more.
  std::shared_ptr<const Error> end = nullptr;
  bool overflowed = false;  // The watcher's buffer was full.
};

using WatchItem = std::variant<WatchedEvent, WatchGap>;
using WatchId = std::uint64_t;

// Null unless the last of them ends its watch.
inline const Error* EndOf(const std::vector<WatchItem>& items) {
  const auto* gap = items.empty() ? nullptr : std::get_if<WatchGap>(&items.back());
  return gap == nullptr ? nullptr : gap->end.get();
}

// Thread-safe.
class WatchHub {
 public:
  static constexpr std::size_t kBufferMax = 1024;     // events waiting for one watcher
  static constexpr std::size_t kHistoryMax = 16'384;  // events kept for watchers that come back
  static constexpr unsigned kEpochShift = 40;  // a domain's epoch is above these bits of an index
  // The watchers of locks and the subscribers of Redis channels each have this limit.
  static constexpr std::size_t kWatchersMax = 10'000;
  // The subscribers with a pattern, each of which may have to match every message.
  static constexpr std::size_t kPatternSubscribersMax = 1000;

  struct Subscription {
    WatchId id = 0;  // 0: refused
    std::uint64_t started_at = 0;
    Error refusal = {};
  };

  // What a node of a region knows.
  struct Domains {
    std::map<std::string, std::string> aliases;
    // By domain: what is added to the positions that its watchers see, or why it has none here.
    std::map<std::string, Result<std::uint64_t>, std::less<>> index_bases;
  };
  // Ends the watches for which that changes anything.
  void Show(Domains domains);

  // Events up to `index` happened before this process began: watchers that saw less start with a
  // gap.
  void StartAt(std::uint64_t index);

  // The state jumped to `index` (a snapshot was installed): everybody gets a gap.
  void Skip(std::uint64_t index);
  // Ends every watch that there is now.
  void End(const Error& why);

  // Events after `after_index` (0: from now on). `wake` is called, from the publishing thread and
  // outside the hub's mutex, when the buffer goes from empty to non-empty; it must not block.
  Subscription Subscribe(WatchFilter filter, std::uint64_t after_index, std::function<void()> wake);
  void Unsubscribe(WatchId id);

  // Moves out at most `max` items, oldest first.
  std::vector<WatchItem> Take(WatchId id, std::size_t max);

  // Watchers see locks and messages: events of sessions and of later parts are left out.
  // What is left in `events` is of no use to anybody; it keeps its memory.
  void Publish(std::uint64_t index, WallTime at, std::vector<core::Event>& events);

  std::size_t watchers() const;

 private:
  struct Watcher {
    WatchFilter filter;
    std::string asked;  // the namespace as it was named
    std::uint64_t index_base = 0;
    bool ended = false;
    std::uint64_t after = 0;  // of a replicated node, it may lie ahead of what was published
    std::optional<WallTime> ahead_since;  // The time of the first batch that did not reach `after`.
    std::deque<WatchItem> buffer;
    std::function<void()> wake;
  };
  struct Past {
    std::uint64_t index = 0;
    WallTime at{};
    core::Event event;
  };
  using Watchers = std::vector<std::shared_ptr<Watcher>>;
  using Key = std::pair<std::string, std::string>;  // namespace, resource
  // Turns an alias into what it stands for, and gives the index base.
  Result<std::uint64_t> Resolve(std::string& name_space) const;
  static bool Matches(const WatchFilter& filter, const core::Event& event);
  static void Offer(const std::shared_ptr<Watcher>& watcher, const WatchedEvent& item,
                    Watchers& to_wake);
  void ResetLostPositions(WallTime at, Watchers& to_wake);
  void OfferToAll(std::uint64_t index, WallTime at, const core::Event& event, Watchers& to_wake);
  // These return where a watcher with this filter is listed, if it is exact and if it is not.
  std::map<Key, Watchers>& ExactWatchersLike(const WatchFilter& filter);
  Watchers& WatchersLike(const WatchFilter& filter);
  void Keep(std::uint64_t index, WallTime at, core::Event& event);

  mutable std::mutex mutex_;
  Domains domains_;
  std::map<WatchId, std::shared_ptr<Watcher>> watchers_;
  std::map<Key, Watchers>
      exact_;  // so that thousands of observers of other names cost an event nothing
  Watchers prefix_;
  Watchers of_revocations_;
  Watchers ahead_;  // They have resumed from a position that the log has yet to reach.
  // Subscribers of Redis channels have lists of their own, so they cost a lock's events nothing.
  std::map<Key, Watchers> of_channel_;
  Watchers of_channel_prefix_;
  std::size_t subscribers_ = 0;     // The number of watchers in those two.
  std::vector<Past> history_;       // a ring once it is full: no event costs an allocation
  std::size_t oldest_ = 0;          // its place there
  std::uint64_t history_from_ = 0;  // events after this position are all in history_
  std::uint64_t last_index_ = 0;
  WatchId next_id_ = 1;
};

}  // namespace holdfast::engine
