// Keeps a copy of a region's aliases in the global tier, so that a new log can restore them (rule
// G13 in docs/internals/protocols/regions.md). The leader of a log whose aliases are settled has
// one.
//
// A change takes three steps: the tier learns that the name is changing, the log applies the
// change, and the tier learns the result. Whenever the log is lost, the tier therefore either
// agrees with it or says how long a new log must wait. No I/O; not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "service/core/domains/domains.h"
#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/tier.h"

namespace holdfast::region {

class AliasRecorder {
 public:
  // The record has the aliases, and at most as many names that were aliases until recently.
  static constexpr std::size_t kEntriesMax = 2 * core::kAliasesMax;

  // `tier` must always hold the tier's last response. All arguments must outlive the recorder.
  AliasRecorder(const LocalRegion& local, InternalClient& client, const TierSnapshot& tier)
      : local_(local), client_(client), tier_(tier) {}

  // Adds the record to `txn` if the tier's copy differs from the log and the change in progress.
  // The record keeps a removed alias for as long as locks that were taken through it can last.
  void Plan(TierTxn& txn, BootTime now);

  // Whether the log may still apply an earlier change. No other change may begin meanwhile.
  bool IsBusy() const;
  // Begins a change. Call it again until it returns true, which means that the tier knows of the
  // change. `renewed_at` is when the last successful renewal was sent.
  bool Announce(const core::SetAlias& change, BootTime renewed_at, BootTime now);
  // Proposes a SetAlias that was announced, or that cannot change anything, to the log.
  void Propose(core::Command command, InternalClient::Callback callback);
  // Gives up a change that was announced and not logged.
  void Cancel();
  // Whether the tier's entry for this name agrees with the log.
  bool IsRecorded(const std::string& name) const;

 private:
  struct Change {
    AliasEntry entry;
    BootTime announced_at{};
    // Set once the change is proposed: the index from which on the log can no longer apply it.
    std::optional<std::uint64_t> decided_at = {};
  };

  bool TierHasRecord() const;
  Duration LocalLockTimeOf(const std::string& name) const;
  Duration DomainLockTimeOf(const std::string& target) const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierSnapshot& tier_;
  std::optional<Change> change_;
  // When this leader first saw that a name in the record is no longer an alias.
  std::map<std::string, BootTime> removed_at_;
};

}  // namespace holdfast::region
