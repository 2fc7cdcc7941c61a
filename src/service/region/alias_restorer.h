// Restores the aliases of a new or restored log from their record in the global tier, and says
// meanwhile which local names must not be served (rule G13 in docs/internals/protocols/regions.md).
//
// Stale aliases are removed before the log learns of any domain, so no node can forward them.
// Missing aliases are added as soon as the log accepts them. A new leader starts again from the log
// and the record, which is not written until the aliases are settled. No I/O; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/region/alias_state.h"
#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/tier.h"

namespace holdfast::region {

class AliasRestorer {
 public:
  // What keeps the entry for a name from being restored.
  enum class Obstacle : std::uint8_t {
    kDone,      // Nothing: the log agrees with the entry.
    kNone,      // Nothing: the alias can be added now.
    kHolders,   // Locks of the lost state may still be held under the name.
    kInUse,     // The local namespace of that name is not empty.
    kNoTarget,  // The alias's target has been deleted.
  };
  struct Pending {
    std::string name;
    Obstacle obstacle = Obstacle::kNone;
  };

  // Both arguments must outlive the restorer.
  AliasRestorer(const LocalRegion& local, InternalClient& client)
      : local_(local), client_(client) {}

  // Takes a response of the tier. `intact` is false if the tier has lost state or is not this
  // region's. `own` is the region's record in it, which may be that of an earlier log, or null.
  void OnTierRead(const TierSnapshot& tier, const RegionRecord* own, bool intact);
  // Removes and adds aliases. Call it only while this log owns the region's name in the tier.
  void Advance(BootTime now);
  // Encodes the state of the aliases in the revision of a topology that is about to be logged (see
  // alias_state.h). Returns false if the topology must not be logged yet.
  bool MarkAliasState(core::Topology& topology, BootTime now) const;
  // Records that an operator accepts the log's aliases where the tier cannot restore them.
  void Confirm() { confirmed_ = true; }

  bool has_read_tier() const { return has_read_tier_; }
  // Whether the tier says which aliases the region has.
  bool has_record() const { return record_.has_value(); }
  // Whether the tier cannot restore the aliases, and no operator has confirmed them yet.
  bool NeedsConfirmation() const;
  // Whether the next renewals will restore or settle something without any wait.
  bool HasWorkDue(BootTime now) const;
  // Returns the names whose entries are not restored yet.
  std::vector<Pending> ListPending(BootTime now) const;
  // Returns why this local name must not be served, or an empty string if it may be. Requires
  // has_read_tier().
  std::string WhyNotLocal(const std::string& name, BootTime now) const;

  // Returns the text for the alarm and the errors about a name that is not restored yet.
  static std::string Explain(const Pending& pending);
  static constexpr const char* kConfirmationAdvice =
      "the global tier has no record of this region's aliases, so names without a dot are not "
      "served: check them with `holdfast region list`, correct them, and run `holdfast region "
      "recover --confirm-aliases`";

 private:
  Obstacle ObstacleTo(const AliasEntry& entry, BootTime now) const;
  std::vector<std::string> StaleAliases() const;
  void Submit(const std::string& name, const std::string& target);

  const LocalRegion& local_;
  InternalClient& client_;
  bool has_read_tier_ = false;
  bool confirmed_ = false;
  std::optional<AliasRecord> record_;
  // The waits of the entries count from here. The lost log has granted nothing since.
  std::optional<BootTime> started_at_;
  std::size_t in_flight_ = 0;  // The number of commands without a reply.
  BootTime retry_at_{};
};

}  // namespace holdfast::region
