// The agent's copy of the policy of one namespace, and the rules for when to read it again.
//
// The agent applies the policy to the requests that it answers itself, but the service does not
// announce changes. So the agent reads the policy when it needs it and its copy is old. An idle
// agent adds no load that way, and a busy one adds two reads a second.
#pragma once

#include <optional>

#include "agent/sessions/links.h"
#include "service/core/namespaces/policy.h"

namespace holdfast::sessions {

class PolicyCache {
 public:
  // A copy of this age is refreshed in the background, so requests of a busy tenant never wait.
  static constexpr Duration kRefreshAge = Millis(500);
  // A request waits for the refresh if the copy has reached this age.
  static constexpr Duration kMaxAge = Seconds(1);
  // After this long the old copy is used, because holders must not notice an outage of the service.
  static constexpr Duration kRefreshTimeout = Millis(100);

  // Is empty until the policy has been read or restored.
  const std::optional<core::Policy>& policy() const { return policy_; }
  // Sets the policy that was saved before a restart. It counts as old.
  void Restore(const std::optional<core::Policy>& saved) { policy_ = saved; }
  // Takes the policy from the response to a GetNamespace query. Returns false if it has none.
  bool Update(const Response& response);

  // Whether the copy is old and no refresh is in flight.
  bool NeedsRefresh(BootTime now) const;
  void OnRefreshSent(BootTime now);
  void OnRefreshDone(const Response& response);
  // If a request that depends on the policy has to wait for the refresh, returns until when.
  std::optional<BootTime> MustWaitUntil(BootTime now) const;

 private:
  std::optional<core::Policy> policy_;
  BootTime read_at_{};     // When the query that returned policy_ was sent.
  BootTime queried_at_{};  // When the latest query was sent.
  bool refreshing_ = false;
};

}  // namespace holdfast::sessions
