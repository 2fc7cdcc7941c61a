// The part of the core that holds what a region's log knows of the global tier, and what follows
// from it: which domains are active here, their namespaces, the promises to other regions, and the
// aliases.
//
// A domain is active from the log entry that shows it in this region until the entry that shows it
// elsewhere or releases it. Whether an active domain may be served right now also depends on a
// clock, so service/region decides that. Not thread-safe; Machine drives it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/domains/messages.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

class RunCopies;

// The state of one domain in this log. The log has one for every domain, whoever owns it.
struct LocalDomainState {
  // The highest epoch that the log knows, and when the log learned of it.
  std::uint64_t epoch = 0;
  Timestamp since{};
  // Whether the domain has begun here under that epoch, and has not ended.
  bool active = false;
  // Whether this log has released the domain under that epoch.
  bool released = false;
  // Whether the leader has reported that the domain's validity has ended.
  bool lapsed = false;
  // The domain must not be served until this time, because of a promise to another region.
  Timestamp quiet_until = Timestamp::min();
  // The region that gets the domain, during a planned move.
  std::string successor = {};

  bool IsQuiet(Timestamp now) const { return !(quiet_until < now); }
};

class Domains final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = DomainMessages::kFirstLevel;
  using Aliases = absl::btree_map<std::string, std::string, std::less<>>;

  Domains(Namespaces& namespaces, Sessions& sessions, Locks& locks, RunCopies& run_copies)
      : namespaces_(namespaces), sessions_(sessions), locks_(locks), run_copies_(run_copies) {}

  // These apply the messages that messages.h describes.
  Done Run(Context& context, const Origin& from, const LearnTopology& command);
  Promised Run(Context& context, const Origin& from, const NoPromote& command);
  Done Run(Context& context, const Origin& from, const DrainDomain& command);
  Done Run(Context& context, const Origin& from, const ReleaseDomain& command);
  RunsImported Run(Context& context, const Origin& from, const ImportRuns& command);
  Done Run(Context& context, const Origin& from, const RaiseTokens& command);
  Done Run(Context& context, const Origin& from, const NoteLapse& command);
  NamespaceChanged Run(Context& context, const Origin& from, const SetAlias& command);
  static Steered Run(Context& context, const Origin& from, const SteerRegions& command);
  RegionsView Answer(const Look& look, const DescribeRegions& query) const;
  MovePlanView Answer(const Look& look, const PlanMove& query) const;

  // A recovery needs no block for domains: the global tier knows their promotion blocks, and
  // applies them when a domain begins again.
  void AddPromises(Promises& /*promises*/) const override {}
  // Calls ForgetTopology, unless this log has never been that of a region.
  void OnRecovery(Context& context) override;
  // Ends all domains and forgets the tier, because the state may come from a backup (rule G12 in
  // docs/internals/protocols/regions.md).
  void ForgetTopology(Context& context);
  // Runs at the end of each batch. It raises the tokens to new floors, and continues to end or
  // revoke the locks of domains that have ended or are draining.
  void Drain(Context& context) override;
  bool HasToDrain() const override { return !sweeps_.empty(); }

  // The region's name and the tier's last logged response. Both are empty until HasTopology().
  const std::string& region() const { return region_; }
  const Topology& topology() const { return topology_; }
  bool HasTopology() const { return !IsZero(topology_.id); }
  // Whether the global tier listed this cluster as a region when the log last heard from it.
  bool IsRegion() const { return FindByName(topology_.regions, region_) != nullptr; }
  const Aliases& aliases() const { return namespaces_.aliases(); }
  // Returns null if the log has not heard of the domain.
  const LocalDomainState* Find(std::string_view domain) const;
  // The index of the last batch that changed any of the above.
  std::uint64_t changed_at() const { return changed_at_; }

  bool HasNamespace(std::string_view name) const { return namespaces_.Find(name) != 0; }
  // Whether this local name has no locks, sessions, pools or block that keep it from becoming an
  // alias.
  bool IsUnused(std::string_view name, Timestamp now) const;
  // Whether the domain is draining, and has nothing left that its next owner would have to wait
  // for.
  bool IsDrained(std::string_view domain, Timestamp now) const;
  // Returns the longest time for which a current lease, waiter, session, lock-delay or block can
  // keep others from a lock in this namespace. Slow: it looks at all of the namespace's locks.
  Duration LongestLockTime(std::string_view name, Timestamp now) const;
  // Returns the rest of the block with which the namespace began the domain's epoch.
  Duration BlockedFor(std::string_view name, Timestamp now) const;

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // A namespace whose locks are being ended or revoked, a limited number in each batch.
  struct Sweep {
    NamespaceId name_space = 0;
    // The reason for revoking the locks. If it is empty, they are ended instead.
    std::string reason = {};
    std::string next_resource = {};
    std::uint64_t next_session = 0;
  };
  template <typename A>
  friend void Archive(A& a, Sweep& s) {
    a(s.name_space, s.reason, s.next_resource, s.next_session);
  }

  LocalDomainState* FindActive(const DomainEpoch& domain);
  void UpdateDomain(Context& context, const Domain& domain, const Domain* before);
  DomainMove DescribeMove(const Domain& domain, const Domain* before, bool released_here) const;
  void EndDomain(Context& context, LocalDomainState& state, const DomainMove& move);
  void UpdateDraining(const Domain& domain, const LocalDomainState& state);
  void BeginSweep(NamespaceId id, std::string reason);
  void EmitEvent(Context& context, EventKind kind, std::uint64_t epoch,
                 const DomainMove& move) const;
  NamespaceChanged RemoveAlias(const std::string& name, Timestamp now);

  Namespaces& namespaces_;
  Sessions& sessions_;
  Locks& locks_;
  RunCopies& run_copies_;
  std::string region_;
  Topology topology_;
  absl::btree_map<std::string, LocalDomainState, std::less<>> states_;
  // A domain that becomes active is not served before this time.
  Timestamp promised_until_ = Timestamp::min();
  std::vector<Sweep> sweeps_;
  std::uint64_t changed_at_ = 0;
  Token next_floor_ = 0;  // Not zero only while a batch is applied.
};

template <typename A>
void Archive(A& a, LocalDomainState& s) {
  a(s.epoch, s.since, s.active, s.released, s.lapsed, s.quiet_until, s.successor);
}

}  // namespace holdfast::core
