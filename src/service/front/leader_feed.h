// Decides what one observer of an election is sent: the current leader, and then every change of
// the leader or of its value. All protocols share this class, which does no I/O.
//
// An event or a gap from the watch hub only signals that something has happened. The leader is then
// read from the engine again, with one query in flight at a time. A slow observer may therefore
// miss leaders that came and went, but never the one that stays.
//
// The caller must subscribe before it sends the first query, or it could miss a change in between.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/core/command.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"

namespace holdfast::front {

class LeaderFeed {
 public:
  // `query` must be the core::Leader query for the election.
  explicit LeaderFeed(engine::Request query) : query_(std::move(query)) {}

  // Takes the items of the observer's subscription. Any item means that the leader may have
  // changed.
  void OnItems(const std::vector<engine::WatchItem>& items) {
    changed_ = changed_ || !items.empty();
  }

  // Returns the query if it has to be sent now, as it does on the first call. The caller must pass
  // the engine's reply to OnReply.
  std::optional<engine::Request> NextQuery();

  // Call this before the reply is moved from. The protocol decides what an error means to the
  // observer.
  void OnReply(const engine::Reply& reply);

  // Returns true if the leader in the last reply differs from the last one that was sent. The
  // caller must then send it.
  bool TakeChange();

 private:
  struct Leader {
    bool vacant = true;
    core::Token token = 0;
    std::string value;
    friend bool operator==(const Leader&, const Leader&) = default;
  };

  const engine::Request query_;
  bool changed_ = true;  // Something has happened since the last query was sent.
  bool query_in_flight_ = false;
  std::optional<Leader> latest_;
  std::optional<Leader> sent_;
};

}  // namespace holdfast::front
