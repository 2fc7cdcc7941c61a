// Lets one command at a time change a cluster. The command keeps its claim in the cluster's record,
// and rewrites it every few seconds. Nobody compares clocks: a claim has lapsed once another
// command has seen it unchanged for long enough. The supervisors refuse the requests of a command
// that has lost its claim, so a pause of the owner does no harm.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/plan/step.h"

namespace holdfast::admin {

// Returns who is doing what, such as "ann@desk has run `holdfast cluster add d` since TIME".
std::string DescribeClaim(const Claim& claim);

// Not thread-safe.
class Claims {
 public:
  static constexpr Duration kRenewalInterval = Seconds(2);
  // One round of a command can take a third of this while machines are down.
  static constexpr Duration kLapseTime = Seconds(30);

  explicit Claims(Claim own) : own_(std::move(own)) {}

  // Returns the step that must come before any other, or nothing once the command has these
  // clusters. One that cannot store a claim needs none, because repairs must work without it. Fails
  // with kBusy if another command is running, or has taken this one's place.
  Result<std::optional<Step>> Acquire(const Facts& facts, const std::set<std::string>& names,
                                      BootTime now);
  std::vector<Step> Renew(const Facts& facts, BootTime now);

  enum class Ending : std::uint8_t {
    kFinished,
    kUnfinished,  // The claim stays as a reminder, but keeps nobody out.
    kUnchanged,   // The reminder of an earlier command comes back.
  };
  std::vector<Step> Release(const Facts& facts, Ending ending) const;

  bool IsOwn(const ClusterFacts& cluster) const;

 private:
  struct Sighting {
    std::string id;
    std::int64_t revision = 0;
    BootTime since{};
  };
  struct Held {
    std::optional<Claim> previous;
    BootTime renewed_at{};
    bool is_confirmed = false;
  };

  // Returns a wait unless the cluster is free.
  Result<std::optional<Step>> AwaitOther(const ClusterFacts& cluster, BootTime now);

  const Claim own_;
  std::map<std::string, Sighting> others_;  // The keys of both maps name the clusters.
  std::map<std::string, Held> held_;
};

}  // namespace holdfast::admin
