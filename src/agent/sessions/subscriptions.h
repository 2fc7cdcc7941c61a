// The agent's subscriptions to the events of namespaces, and the cache of leaders that those events
// keep up to date.
//
// There is one subscription for each credential and namespace in which a local process watches. It
// survives a broken link and resumes from the last event that it saw. This class does no I/O, reads
// no clock and is not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "agent/sessions/links.h"

namespace holdfast::sessions {

class Subscriptions {
 public:
  // A subscription ends this long after the last call of Subscribe.
  static constexpr Duration kLifetime = Seconds(10);
  static constexpr std::size_t kPerFrameMax = 1024;
  static constexpr std::size_t kCachedLeadersMax = 4096;  // For each subscription.

  // Both arguments must outlive this object.
  Subscriptions(Links& links, Output& out) : links_(links), out_(out) {}

  // Starts or prolongs a subscription. The node starts it before any request that is sent later.
  void Subscribe(Identity& identity, const std::string& name_space, BootTime now);
  // Resubscribes when the link of an identity has come up or failed, and drops its cached leaders.
  void OnLinkChange(Identity& identity);
  // Invalidates the leaders that the events affect, and passes the events to the output.
  void OnEvents(const Identity& identity, relay::EventBatch&& batch);
  // Ends the subscriptions whose lifetime is over.
  void Advance(BootTime now);
  bool Contains(const std::string& authorization, const std::string& name_space) const {
    return subscriptions_.contains({authorization, name_space});
  }

  // Subscribes to the namespace, and answers the query from the cache if it can. The caller must
  // have checked that the link is up and the session is safe.
  std::optional<engine::Reply> LookUpLeader(Identity& identity, const core::Leader& query,
                                            BootTime now);
  // To be called after LookUpLeader has missed, when the query is sent to the service. Returns a
  // callback that stores the response in the cache.
  std::function<void(const Response&)> PrepareCacheFill(const Identity& identity,
                                                        const core::Leader& query);
  // Drops the leaders that a command may have changed. A process must read its own writes, even if
  // their events arrive later than the response.
  void InvalidateLeaders(const core::Command& command);

 private:
  struct CachedLeader {
    std::uint64_t ticket = 0;  // Identifies the query whose response may fill this entry.
    std::optional<core::LeaderView> view;
    std::uint64_t index = 0;
    BootTime valid_until{};
  };
  struct Subscription {
    BootTime expires_at{};
    bool requested = false;              // Whether it was sent on the current link.
    std::uint64_t index = 0;             // The last log position that was seen, or 0.
    std::optional<auth::Caller> rights;  // Those with which it was last sent.
    std::map<std::string, CachedLeader> leaders;
  };
  using Key = std::pair<std::string, std::string>;  // The authorization and the namespace.

  static void SendIfNeeded(Identity& identity, const std::string& name_space,
                           Subscription& subscription);

  Links& links_;
  Output& out_;
  std::map<Key, Subscription> subscriptions_;
  std::uint64_t last_ticket_ = 0;
};

}  // namespace holdfast::sessions
