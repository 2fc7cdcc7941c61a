// The rules of locks, sessions and request ids, as a history shows them:
//
//   I1  a resource has at most one current lease
//   I2  tokens only rise, over all resources and recoveries
//   I4  only the current lease id renews or releases
//   I6  one effect for each request id (request_checker.h)
//   I7  no lease ends before a promise, nor long after it
//   I9  queues are bounded, first come first served, one is woken
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/namespaces/policy.h"
#include "service/core/outcome.h"
#include "tools/check/recovery_blocks.h"
#include "tools/check/request_checker.h"
#include "tools/check/rules.h"

namespace holdfast::check {

class LockRules final : public Rules {
 public:
  LockRules();

  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  using Key = std::pair<std::string, std::string>;  // namespace and resource; or namespace and
                                                    // principal: a tenant
  struct Session {
    std::string name_space;
    Timestamp promised{};  // the latest moment that an answer promised
    Timestamp deadline{};  // of the last renewal
    Timestamp renewed_at{};
    Duration ttl{};
    bool over = false;
    bool closed = false;
    bool recovered = false;  // It is from before a recovery, which has ended it for its client.
  };
  struct Lease {
    Id128 id{};
    core::Token token = 0;
    Key tenant;
    Id128 session{};
    Duration ttl{};
    Duration promise{};
    Timestamp promised{};
    Timestamp granted_at{};
    Timestamp renewed_at{};
    Timestamp deadline{};
    Duration hold_max{};        // the longest that was in force since the grant; 0: none
    Duration shortest_limit{};  // the shortest that was in force since the grant; 0: none
    bool provisional = false;
    bool revoking = false;
    bool seen = false;  // its grant was told to whoever asked for it
  };
  struct Past {
    core::Cause cause = core::Cause::kNone;
    std::uint64_t index = 0;
  };
  struct Waiter {
    Key resource;
    Key tenant;
    Timestamp deadline{};
    std::uint64_t attachment = 0;
    bool attached = true;
    bool attached_before = false;  // when the batch began
    bool touched = false;          // detached or attached again in this batch
  };
  // What the commands of this batch ask for: events are judged by it.
  struct Asked {
    std::set<Id128> released;
    std::set<Id128> closed_sessions;
    std::set<Key> cancelled_at;
    std::set<Key> broken_now;
    std::set<core::Token> released_keys;
    std::set<std::string> flushed;                        // These namespaces have had a FlushKeys.
    std::multiset<std::pair<Key, std::string>> messages;  // Applied changes must publish these.
    bool epoch = false;
    // And what came of it.
    core::Token highest_before = 0;
    std::set<core::Token> tokens;
    std::set<core::Token> ended;
    std::set<std::string, std::less<>> ended_domains;
  };

  void Fail(const std::string& rule);
  void Begin(const core::Batch& batch, const core::Applied& applied);
  void NoteCommand(const core::Command& command, const core::Outcome& outcome);
  void NoteBreak(const core::Command& command, const core::Outcome& outcome);
  void NoteNamespace(const core::ChangeNamespace& command, const core::Outcome& outcome);
  void NoteSession(const std::string& name_space, const core::SessionOpened& opened);
  void NotePolicy(const std::string& name, const core::Policy& policy);
  void CheckNoDelay(const std::string& name);
  void ForgetNamespace(const std::string& name);

  // lock_rules_domains.cc
  void RecordTopology(const core::Topology& topology);
  void NoteAlias(const core::SetAlias& command, const core::Outcome& outcome);
  bool EndsWithDomain(const core::Event& event) const;
  void ForgetEndedDomains();

  void OnRenew(const core::Command& command, const core::Outcome& outcome);
  void OnKeepAlive(const core::Command& command, const core::Outcome& outcome);

  void OnEvent(const core::Event& event);
  void OnGranted(const core::Event& event);
  void OnEnded(const core::Event& event);
  void OnSessionEnded(const core::Event& event);

  void OnResolution(const core::Resolution& resolution);
  void OnOutcome(const core::Command& command, const core::Outcome& outcome);
  void OnAcquire(const core::Command& command, const core::Outcome& outcome);
  void OnQueued(const core::Command& command, const core::Queued& queued);
  void OnRelease(const core::Command& command, const core::Outcome& outcome);
  void OnGrantAnswer(const core::Granted& granted);
  void NoteKeys(const core::Command& command, const core::Outcome& outcome);
  void OnKeysChanged(const core::Command& command, const core::KeysChanged& changed);
  void OnPublished(const core::Event& event);
  // Records the promise of a key or a Kubernetes Lease, which replaces all earlier ones.
  void Retime(Lease& lease, Duration ttl) const;
  void NoteLeaseChange(const core::Command& command, const core::LeaseChanged& changed);
  void OnLeaseWritten(const core::Command& command, const core::LeaseChanged& changed);
  void OnAllotted(core::Token token);
  void OnRecovery(const core::BeginRecovery& command);
  Timestamp PromiseOnSession(const Lease& lease) const;
  bool IsOnRecoveredSession(const Lease& lease) const;
  bool IsVoided(const Key& key, const Lease& lease) const;
  void CheckOrder();
  void CheckEnd(bool backlog);

  const core::Policy& PolicyOf(const std::string& name) { return policies_[name]; }
  Lease* CurrentLease(const Key& resource, const Id128& id);
  // The latest moment at which this promise may end: floors of epochs included.
  Timestamp Latest(Timestamp deadline, Timestamp renewed_at, Duration promise) const;
  Timestamp Latest(const Lease& lease) const;

  std::string violation_;
  Timestamp now_{};
  Timestamp previous_{};
  std::uint64_t index_ = 0;
  Asked asked_;
  core::Token highest_token_ = 0;
  Timestamp blocked_until_ = Timestamp::min();
  RecoveryBlocks blocks_;
  std::uint32_t feature_level_ = 1;  // when the batch began
  std::optional<Timestamp> last_epoch_;
  Duration longest_grace_{};
  std::map<std::string, core::Policy> policies_;
  std::map<std::string, core::Policy> policies_before_;  // of this batch, where it changed them
  std::map<Key, Lease> current_;
  std::map<Id128, Id128> claims_;  // what session each requested lease would be on
  std::map<Id128, Key> lease_at_;  // of every current lease
  std::map<Id128, Past> past_;
  std::set<Id128> new_leases_;  // granted in this batch
  std::map<Key, Timestamp> delayed_until_;
  std::map<Id128, Session> sessions_;
  std::map<core::WaiterId, Waiter> waiters_;
  std::map<Key, std::set<core::WaiterId>> queues_;
  std::vector<std::pair<Key, core::WaiterId>> handed_over_;  // in this batch
  std::pair<std::uint64_t, std::int64_t> tier_position_;     // era and revision of the global tier
  RequestChecker requests_;
  std::set<std::pair<std::string, std::uint64_t>> key_changes_;  // decided: front and sequence
};

}  // namespace holdfast::check
