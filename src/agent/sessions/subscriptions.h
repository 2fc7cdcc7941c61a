// The events that an agent follows: those of each namespace in which one of its processes watches.
// They also keep its cache of leaders right. No I/O, no clock; not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "agent/sessions/links.h"

namespace holdfast::sidecar {

class Feeds {
 public:
  static constexpr Duration kFollowedFor = Seconds(10);
  static constexpr std::size_t kFollowsInAFrame = 1024;
  static constexpr std::size_t kLeadersMax = 4096;  // of one feed

  // Both outlive it.
  Feeds(Links& links, Output& out) : links_(links), out_(out) {}

  // For a while from now. On the link it goes before what is asked next.
  void Follow(Identity& identity, const std::string& name_space, BootTime now);
  void OnChange(Identity& identity);
  void OnFed(const Identity& identity, relay::Fed&& fed);
  void Advance(BootTime now);
  bool Has(const std::string& authorization, const std::string& name_space) const {
    return feeds_.contains({authorization, name_space});
  }

  // From the cache; whoever asks has made sure that the link is up and the session safe.
  std::optional<engine::Reply> Leader(Identity& identity, const core::Leader& query, BootTime now);
  // After a miss: takes the answer to that query, which is asked now.
  std::function<void(const Heard&)> Learner(const Identity& identity, const core::Leader& query);
  // A process must see what it has changed itself, whenever the event comes.
  void Invalidate(const core::Command& command);

 private:
  struct Cached {
    std::uint64_t ticket = 0;  // of the query that may fill it
    std::optional<core::LeaderView> view;
    std::uint64_t index = 0;
    BootTime until{};
  };
  struct Feed {
    BootTime wanted_until{};
    bool asked = false;       // on the present link
    std::uint64_t index = 0;  // what was seen; 0: nothing
    std::map<std::string, Cached> leaders;
  };
  using Key = std::pair<std::string, std::string>;  // authorization, namespace

  static void Ask(Identity& identity, const std::string& name_space, Feed& feed);

  Links& links_;
  Output& out_;
  std::map<Key, Feed> feeds_;
  std::uint64_t last_ticket_ = 0;
};

}  // namespace holdfast::sidecar
