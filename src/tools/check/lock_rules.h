// The rules of locks, sessions and request ids, as a history shows them:
//
//   I2  tokens only rise, over all resources and recoveries
//   I4  only the current lease id renews or releases
//   I6  one effect for each request id (request_checker.h)
//   I7  no lease ends before a promise, nor long after it
//
// It passes each batch on to SharingRules, which checks I1, I9 and the rules of shared locks.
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
#include "tools/check/policy_history.h"
#include "tools/check/recovery_blocks.h"
#include "tools/check/request_checker.h"
#include "tools/check/rules.h"
#include "tools/check/sharing_rules.h"

namespace holdfast::check {

class LockRules final : public Rules {
 public:
  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  using Key = std::pair<std::string, std::string>;  // A namespace and a resource.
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
    Key lock;
    Id128 session{};
    std::uint64_t recoveries = 0;  // See Claim.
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
    bool shared = false;
    bool has_slot = false;
    bool seen = false;  // its grant was told to whoever asked for it
  };
  struct Past {
    core::Cause cause = core::Cause::kNone;
    std::uint64_t index = 0;
  };
  // What the commands of this batch ask for: events are judged by it.
  struct Asked {
    std::set<Id128> released;
    std::set<Id128> closed_sessions;
    std::set<Key> cancelled_at;
    // These have a lock and the token of its broken holder, or 0 for all of them.
    std::set<std::pair<Key, core::Token>> broken;
    std::set<std::pair<Key, core::Token>> broken_now;
    std::set<core::Token> released_keys;
    std::set<std::string> flushed;                        // These namespaces have had a FlushKeys.
    std::multiset<std::pair<Key, std::string>> messages;  // Applied changes must publish these.
    // And what came of it.
    core::Token highest_before = 0;
    std::uint64_t recoveries_before = 0;
    std::set<core::Token> tokens;
    std::set<core::Token> ended;
    std::map<Id128, Duration> handed_over;  // The TTL of each lease that a waiter is told.
    std::set<std::string, std::less<>> ended_domains;
  };

  void Fail(const std::string& rule);
  void Begin(const core::Batch& batch, const core::Applied& applied);
  void NoteCommand(const core::Command& command, const core::Outcome& outcome);
  void NoteNamespace(const core::ChangeNamespace& command, const core::Outcome& outcome);
  void NoteSession(const std::string& name_space, const core::SessionOpened& opened);
  void NotePolicy(const std::string& name, const core::Policy& policy);
  void CheckNoDelay(const std::string& name);
  void ForgetNamespace(const std::string& name);

  // lock_rules_breaks.cc
  void NoteBreak(const core::Command& command, const core::Outcome& outcome);
  bool IsBrokenNow(const Lease& lease) const;
  void OnRevoking(const core::Event& event);
  void OnBroken(const core::Command& command, const core::Broken& broken);

  // lock_rules_domains.cc
  void RecordTopology(const core::Topology& topology);
  void NoteAlias(const core::SetAlias& command, const core::Outcome& outcome);
  bool EndsWithDomain(const core::Event& event) const;
  void ForgetEndedDomains();

  void OnRenew(const core::Command& command, const core::Outcome& outcome);
  void OnKeepAlive(const core::Command& command, const core::Outcome& outcome);

  void OnEvent(const core::Event& event);
  void OnGranted(const core::Event& event);
  bool IsProvisional(const core::Event& event, const Claim& claim) const;
  // Returns the lock-delay of the hold, if it may have one.
  std::optional<DelayRange> OnEnded(const core::Event& event);
  // Without `promised`, the hold may also have no lock-delay at all.
  std::optional<DelayRange> DelayAfter(const core::Event& event,
                                       std::optional<Timestamp> promised) const;
  void OnSessionEnded(const core::Event& event);

  void OnOutcome(const core::Command& command, const core::Outcome& outcome);
  void OnAcquire(const core::Command& command, const core::Outcome& outcome);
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
  bool IsVoided(const Lease& lease) const;
  void CheckEnd(bool backlog);

  static std::string Named(const Key& key) { return key.first + "/" + key.second; }
  const core::Policy& PolicyOf(const std::string& name) const { return policies_.Of(name); }
  Lease* CurrentLease(const Key& resource, const Id128& id);
  Lease* CurrentLease(const Key& resource, core::Token token);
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
  std::uint64_t recoveries_ = 0;
  PolicyHistory policies_;
  std::map<Id128, Lease> current_;
  std::map<Id128, Claim> claims_;  // What each requested lease would be.
  std::map<Id128, Past> past_;
  std::set<Id128> new_leases_;  // granted in this batch
  std::map<Id128, Session> sessions_;
  std::pair<std::uint64_t, std::int64_t> tier_position_;  // era and revision of the global tier
  RequestChecker requests_;
  SharingRules sharing_{policies_};
  std::set<std::pair<std::string, std::uint64_t>> key_changes_;  // decided: front and sequence
};

}  // namespace holdfast::check
