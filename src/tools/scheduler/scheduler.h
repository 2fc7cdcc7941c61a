// Virtual time: everything that happens is an event in one queue, run in order of time and then of
// scheduling. The trace is a hash of all that was noted; equal seeds give equal traces.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "service/core/hash.h"

namespace holdfast::sim {

class Scheduler {
 public:
  Scheduler() = default;
  explicit Scheduler(BootTime start) : now_(start) {}

  BootTime now() const { return now_; }
  void At(BootTime at, std::function<void()> run) {
    if (unused_.empty()) {
      unused_.push_back(runs_.size());
      runs_.emplace_back();
    }
    runs_[unused_.back()].swap(run);
    events_.push({at < now_ ? now_ : at, order_++, unused_.back()});
    unused_.pop_back();
  }
  void In(Duration delay, std::function<void()> run) { At(now_ + delay, std::move(run)); }

  void RunFor(Duration duration) {
    const BootTime until = now_ + duration;
    while (Step(until)) {
    }
  }
  // True if it holds within the time.
  bool RunUntil(const std::function<bool()>& condition, Duration at_most) {
    const BootTime until = now_ + at_most;
    while (!condition()) {
      if (!Step(until)) {
        return condition();
      }
    }
    return true;
  }
  // Advances the time to the next event and runs it. Returns false if there is none.
  bool RunNext() { return !events_.empty() && Step(events_.top().at); }
  // Returns BootTime::max() if no event is scheduled.
  BootTime next_event_time() const { return events_.empty() ? BootTime::max() : events_.top().at; }

  void Note(std::uint64_t fact) {
    trace_ =
        core::Mix64(trace_ ^ fact ^ static_cast<std::uint64_t>(now_.time_since_epoch().count()));
  }
  void Note(std::string_view fact) { Note(core::Hash64(fact, trace_)); }
  std::uint64_t trace() const { return trace_; }
  std::uint64_t events() const { return order_; }

 private:
  struct Event {
    BootTime at{};
    std::uint64_t order = 0;
    std::size_t run = 0;  // in runs_, so that the heap moves only numbers
    bool operator<(const Event& other) const {
      return at != other.at ? at > other.at : order > other.order;
    }
  };

  bool Step(BootTime until) {
    if (events_.empty() || events_.top().at > until) {
      now_ = until;
      return false;
    }
    const Event event = events_.top();
    events_.pop();
    now_ = event.at;
    std::function<void()> run;
    run.swap(runs_[event.run]);
    unused_.push_back(event.run);
    run();
    return true;
  }

  BootTime now_{Seconds(1000)};
  std::priority_queue<Event> events_;
  std::vector<std::function<void()>> runs_;
  std::vector<std::size_t> unused_;
  std::uint64_t order_ = 0;
  std::uint64_t trace_ = 0;
};

}  // namespace holdfast::sim
