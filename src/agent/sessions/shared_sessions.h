// The agent's sessions to the service, one for each principal and namespace.
//
// A session is opened when a process first needs it. It always has a keepalive in flight, and it is
// closed after a minute without holds or local sessions. The class also keeps each session's copy
// of the namespace policy fresh. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "agent/sessions/links.h"
#include "agent/sessions/state.h"
#include "agent/sessions/timers.h"
#include "common/base/clock.h"

namespace holdfast::sessions {

class SharedSessions {
 public:
  static constexpr std::size_t kSessionsMax = 1024;

  struct Options {
    std::string owner;  // The owner that operators see.
    Duration ttl{};     // It is clamped to the range that the policy allows.
    Duration grace{};
  };

  struct Hooks {
    // Runs after a successful keepalive, with the session's count of revocations as the service
    // reported it, and the fencing tokens of the leases that were broken meanwhile.
    std::function<void(SharedSession&, std::uint64_t, const std::vector<core::Token>&)>
        on_keepalive;
    // Runs before a session is removed. It must end the local sessions and holds that depend on it.
    std::function<void(SharedSession&)> on_end;
  };

  struct Counters {
    std::uint64_t jeopardies = 0;
    std::uint64_t expiries = 0;
    std::uint64_t commands_sent = 0;  // Opens, keepalives and closes.
  };

  using Map = std::map<Id128, std::shared_ptr<SharedSession>>;

  // The references must outlive this object.
  SharedSessions(Options options, Hooks hooks, Clock& clock, Timers& timers, Links& links,
                 Output& out);

  // Resumes the sessions that were saved before a restart. They start in jeopardy.
  void Restore(Map saved);
  // Returns the session of a principal in a namespace, and starts to open one if there is none.
  // Returns null if no session can be had; the caller then forwards its request unchanged.
  std::shared_ptr<SharedSession> GetOrOpen(const std::string& principal,
                                           const std::string& name_space);
  // Takes the next step for the session with this key. Returns false if there is no such session.
  bool OnTimer(const Id128& key);
  // Gives a session up, which ends everything that depends on it.
  void Expire(SharedSession& shared);

  // Returns a link that is up for the session's principal. If there is none, returns null, and
  // `waiter` is woken when a link comes up.
  Identity* FindLink(const SharedSession& shared, const Id128& waiter);

  // For a request that depends on the policy: refreshes an old copy, and returns true if the
  // request has to be deferred until the new one arrives.
  bool MustWaitForPolicy(const std::shared_ptr<SharedSession>& shared);
  // For a deadline that depends on the policy: refreshes the copy shortly before the deadline.
  // Returns the time to which the caller should set its timer.
  BootTime RefreshPolicyBefore(const std::shared_ptr<SharedSession>& shared, BootTime deadline);

  const Map& all() const { return by_key_; }
  const Counters& counters() const { return counters_; }

 private:
  void Reconcile(const std::shared_ptr<SharedSession>& shared);
  void ReportTransitions(SharedSession& shared);
  void SendOpen(const std::shared_ptr<SharedSession>& shared, Identity& identity);
  void OnOpenResponse(const std::shared_ptr<SharedSession>& shared, const Response& response);
  void SendKeepAlive(const std::shared_ptr<SharedSession>& shared, Identity& identity);
  void OnKeepAliveResponse(SharedSession& shared, const Response& response);
  void SendClose(const SharedSession& shared);
  void Remove(SharedSession& shared);
  void RefreshPolicy(const std::shared_ptr<SharedSession>& shared);

  const Options options_;
  const Hooks hooks_;
  Clock& clock_;
  Timers& timers_;
  Links& links_;
  Output& out_;

  Map by_key_;
  // The key is the principal and the namespace.
  std::map<std::pair<std::string, std::string>, std::shared_ptr<SharedSession>> by_name_;
  Counters counters_;
};

}  // namespace holdfast::sessions
