// What a region's log knows of the global tier, and what follows from it here: which domains are
// begun, their namespaces, the promises to other regions, and the aliases. Whether a domain may be
// answered for *now* is a matter of a clock, and so of src/service/region. Not thread-safe; driven
// by Machine.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/domains/messages.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

// How a domain stands in this log.
struct Standing {
  std::uint64_t epoch = 0;  // the highest that the log knows
  Timestamp since{};
  bool adopted = false;   // begun under that epoch, and not ended
  bool released = false;  // under that epoch, by this log
  bool lapsed = false;
  Timestamp quiet_until = Timestamp::min();
  std::string successor = {};  // of a planned move

  bool IsQuiet(Timestamp now) const { return !(quiet_until < now); }
};

class Domains final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = DomainMessages::kFirstLevel;
  using Aliases = absl::btree_map<std::string, std::string, std::less<>>;

  Domains(Namespaces& namespaces, Sessions& sessions, Locks& locks)
      : namespaces_(namespaces), sessions_(sessions), locks_(locks) {}

  Done Run(Context& context, const Origin& from, const LearnWorld& command);
  Promised Run(Context& context, const Origin& from, const NoPromote& command);
  Done Run(Context& context, const Origin& from, const DrainDomain& command);
  Done Run(Context& context, const Origin& from, const ReleaseDomain& command);
  Done Run(Context& context, const Origin& from, const NoteLapse& command);
  NamespaceChanged Run(Context& context, const Origin& from, const SetAlias& command);
  static Steered Run(Context& context, const Origin& from, const SteerRegions& command);
  RegionsView Answer(const Look& look, const DescribeRegions& query) const;

  // The global tier knows the promises of each domain, and blocks the domain when it begins again.
  void AddPromises(Promises& /*promises*/) const override {}
  // Calls ForgetWorld, unless this log has never been that of a region.
  void OnRecovery(Context& context) override;
  // The state may be old: this log knows nothing of the tier any more (G12).
  void ForgetWorld(Context& context);
  // Raises the tokens, and goes through the namespaces of domains that drain or have ended.
  void Drain(Context& context) override;
  bool HasToDrain() const override { return !sweeps_.empty(); }

  const std::string& region() const { return region_; }
  const World& world() const { return world_; }
  bool KnowsWorld() const { return !IsZero(world_.id); }
  // Whether the global tier listed this cluster as a region when the log last heard from it.
  bool IsRegion() const { return FindNamed(world_.regions, region_) != nullptr; }
  const Aliases& aliases() const { return namespaces_.aliases(); }
  // Null: the log has not heard of it.
  const Standing* Find(std::string_view domain) const;
  // The index of the last batch that changed any of the above.
  std::uint64_t changed_at() const { return changed_at_; }

  bool HasNamespace(std::string_view name) const { return namespaces_.Find(name) != 0; }
  // Whether nothing runs under this local name that would keep it from becoming an alias.
  bool IsUnused(std::string_view name, Timestamp now) const;
  // Whether nothing runs in an adopted domain that its next owner would have to wait for.
  bool IsDrained(std::string_view domain, Timestamp now) const;
  // The longest time for which somebody can be promised something in this namespace, or is kept
  // out of it, by what runs there now. Looks at all of its locks.
  Duration LongestRunning(std::string_view name, Timestamp now) const;
  Duration BlockedFor(std::string_view name, Timestamp now) const;

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // A namespace whose locks are gone through, some with each batch.
  struct Sweep {
    NamespaceId name_space = 0;
    std::string reason = {};  // for which they are revoked; empty: they end
    std::string next_resource = {};
    std::uint64_t next_session = 0;
  };
  template <typename A>
  friend void Archive(A& a, Sweep& s) {
    a(s.name_space, s.reason, s.next_resource, s.next_session);
  }

  Standing* FindAdopted(const DomainEpoch& domain);
  void Learn(Context& context, const Domain& domain, const Domain* before);
  DomainMove DescribeMove(const Domain& domain, const Domain* before, bool released_here) const;
  void End(Context& context, Standing& standing, const DomainMove& move);
  void CloseForMove(const Domain& domain, const Standing& standing);
  void BeginSweep(NamespaceId id, std::string reason);
  void Tell(Context& context, EventKind kind, std::uint64_t epoch, const DomainMove& move) const;
  NamespaceChanged RemoveAlias(const std::string& name, Timestamp now);

  Namespaces& namespaces_;
  Sessions& sessions_;
  Locks& locks_;
  std::string region_;
  World world_;
  absl::btree_map<std::string, Standing, std::less<>> standings_;
  Timestamp promised_until_ = Timestamp::min();
  std::vector<Sweep> sweeps_;
  std::uint64_t changed_at_ = 0;
  Token next_floor_ = 0;  // only while a batch is applied
};

template <typename A>
void Archive(A& a, Standing& s) {
  a(s.epoch, s.since, s.adopted, s.released, s.lapsed, s.quiet_until, s.successor);
}

}  // namespace holdfast::core
