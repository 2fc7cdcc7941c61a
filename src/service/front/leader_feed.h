// What one observer of an election gets to see: who leads, again whenever it is another leader or
// another value. The same for every protocol, without I/O.
//
// The hub only says that something has happened to the election, perhaps with a gap; who leads is
// read anew from the engine, one question at a time. So a slow observer misses leaders that came
// and went, and never the one that stays.
//
// An observer subscribes first and asks then, or a change between the two would be missed.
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
  // `question` reads the leader: a core::Leader.
  explicit LeaderFeed(engine::Request question) : question_(std::move(question)) {}

  // Of the observer's subscription. No items, no change.
  void OnItems(const std::vector<engine::WatchItem>& items) {
    changed_ = changed_ || !items.empty();
  }

  // What the engine is to be asked now; OnReply follows. Also gives the first question.
  std::optional<engine::Request> Ask();

  // To be called before the reply is moved from. What an error means to the observer is up to the
  // protocol.
  void OnReply(const engine::Reply& reply);

  // Whether the leader of the last reply is to be sent now: true once for each that is another one
  // than the last that was sent.
  bool TakeNews();

 private:
  struct Leader {
    bool vacant = true;
    core::Token token = 0;
    std::string value;
    friend bool operator==(const Leader&, const Leader&) = default;
  };

  const engine::Request question_;
  bool changed_ = true;  // since the engine was asked
  bool asking_ = false;
  std::optional<Leader> latest_;
  std::optional<Leader> sent_;
};

}  // namespace holdfast::front
