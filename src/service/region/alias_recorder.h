// Keeps a copy of a region's aliases in the global tier, so that a new log can restore them (rule
// G13 in docs/REGIONS.md). The leader of a log whose aliases are settled has one.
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
#include "service/region/member_adapters.h"
#include "service/region/tier.h"
#include "service/replication/member.h"

namespace holdfast::region {

class AliasRecorder {
 public:
  // The record has the aliases, and at most as many names that were aliases until recently.
  static constexpr std::size_t kEntriesMax = 2 * core::kAliasesMax;

  // `tier` is always the tier's last answer. All three outlive the recorder.
  AliasRecorder(const engine::Member& member, Courier& courier, const Tier& tier)
      : member_(member), courier_(courier), tier_(tier) {}

  // Adds the record to the next renewal if the tier does not have it yet.
  void Plan(Draft& draft, BootTime now);

  // Whether the log may still apply an earlier change. No other change may begin meanwhile.
  bool IsBusy() const;
  // Begins a change, and is repeated until it returns true: then the tier knows of it. `renewed_at`
  // is when the last successful renewal was sent.
  bool Announce(const core::SetAlias& change, BootTime renewed_at, BootTime now);
  // Logs a SetAlias that was announced, or that cannot change anything.
  void Log(core::Command command, Courier::Then then);
  // Gives up a change that was announced and not logged.
  void Cancel();
  // Whether the tier says of this name what the log says.
  bool IsRecorded(const std::string& name) const;

 private:
  struct Change {
    AliasEntry entry;
    BootTime announced_at{};
    // Set once it is logged: the index from which on the log cannot apply it any more.
    std::optional<std::uint64_t> decided_at = {};
  };

  const core::Domains& log() const { return member_.machine().domains(); }
  bool TierHasRecord() const;
  Duration LocalPromiseOf(const std::string& name) const;
  Duration DomainPromiseOf(const std::string& target) const;

  const engine::Member& member_;
  Courier& courier_;
  const Tier& tier_;
  std::optional<Change> change_;
  // When this leader first saw that a name in the record is no alias any more.
  std::map<std::string, BootTime> removed_at_;
};

}  // namespace holdfast::region
