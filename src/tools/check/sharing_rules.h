// Checks who holds a lock together, and in which order requests are served:
//
//   I1  holds are compatible, within every holder's limit, and keep lock-delays (H1, H2, H6)
//   I9  queues are bounded, nobody overtakes, and nobody waits or is refused needlessly (H3, H4)
//   H7  shared holds have the generation of their lock, which a recovery ends
//   H8  a slot is the lowest free one, and is never held twice
//   H9  a session does not upgrade or downgrade
//
// LockRules knows when leases may end, and passes each batch on to this class. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "service/core/command.h"
#include "service/core/event.h"
#include "tools/check/occupancy.h"
#include "tools/check/policy_history.h"

namespace holdfast::check {

// Events are in the order in which they happened, but a command without an event has no place among
// them. So a refusal is right if any state of the lock during its batch explains it, and a waiter
// must be served first only if it was attached throughout.
class SharingRules {
 public:
  // `policies` must outlive this object, and know all changes of a batch before BeginBatch.
  explicit SharingRules(const PolicyHistory& policies) : policies_(policies) {}

  // Call these three for each batch: BeginBatch, OnEvent for each event in order, and EndBatch.
  void BeginBatch(const core::Batch& batch, const core::Applied& applied);
  // A grant comes with its claim, and the end of a hold with its lock-delay if it may have one.
  void OnEvent(const core::Event& event, const Claim& claim, std::optional<DelayRange> delay);
  void EndBatch(const core::Batch& batch, const core::Applied& applied, bool backlog);

  // Returns a lock of the namespace whose lock-delay certainly runs at `now`, or nothing.
  std::optional<std::string> FindDelayed(const std::string& name_space, Timestamp now) const;
  // The namespace is deleted, and its lock-delays with it.
  void ForgetNamespace(const std::string& name_space);

  // The first rule that was broken, or an empty text.
  const std::string& violation() const { return violation_; }

 private:
  using Key = std::pair<std::string, std::string>;  // A namespace and a resource.
  struct Waiter {
    Key lock;
    Claim claim;
    Timestamp deadline{};
    // These two are as of the end of the batch.
    std::uint64_t attachment = 0;
    bool attached = true;
    // These two say whether it was attached during all of this batch, and at any time in it.
    bool always_attached = true;
    bool ever_attached = true;
  };
  // A refusal of this batch that no state of its lock has explained yet.
  struct Refusal {
    Claim claim;
    core::RefusalCode code = core::RefusalCode::kNone;
  };
  struct Lock {
    Occupancy holds;
    std::set<core::WaiterId> queue;
    std::vector<Refusal> unexplained;
  };

  void Fail(const std::string& rule, const Key& key);
  void NoteAcquire(const core::Command& command, const core::Outcome& outcome);
  void OnGranted(const Key& key, const core::Event& event, const Claim& claim);
  void OnHoldChanged(const Key& key, const core::Event& event, std::optional<DelayRange> delay);
  void OnWaiting(const Key& key, const core::Event& event);
  // Removes the waiter that this event is about from its queue. Returns 0 if there is none.
  core::WaiterId Resolve(const Key& key, const core::Event& event);
  void CheckDescription(const Key& key, const core::Event& event,
                        const std::optional<core::Share>& share, std::optional<std::uint32_t> slot);
  void CheckGrant(const Key& key, const std::optional<core::Share>& requested,
                  const core::Granted& granted);
  void DropExplainedRefusals(const Key& key, Lock& lock);

  // Returns the first waiter for which `flag` is set, or 0.
  core::WaiterId FirstWaiter(const Lock& lock, bool Waiter::*flag) const;
  bool MayBeBlocked(const Key& key, const Lock& lock, const Claim& claim) const;
  // These two say whether the claim's session has a hold or a waiter that it cannot have beside it.
  static bool ConflictsWithHold(const Lock& lock, const Claim& claim);
  bool ConflictsWithWaiter(const Lock& lock, const Claim& claim) const;

  const PolicyHistory& policies_;
  std::string violation_;
  Timestamp now_{};
  std::map<Key, Lock> locks_;
  std::map<core::WaiterId, Waiter> waiters_;
  // The new waiters and the resolutions of this batch whose events have not come yet.
  std::deque<core::WaiterId> arriving_;
  std::deque<const core::Resolution*> resolutions_;
  // What every response about a shared hold must say, by its lease ID.
  std::map<Id128, core::SharedHold> shared_holds_;
  // The namespace, principal and ID of each refused request. Its retries repeat the old refusal.
  std::set<std::tuple<std::string, std::string, std::string>> refused_;
};

}  // namespace holdfast::check
