// Checks the bound of one central pool against what its callers were told, in true time and across
// restores. A take counts for an interval if it was both requested and reported as admitted within
// it. In any interval of length t, the takes of one bucket may add up to:
//
// - R t + B for a token bucket, with the largest R and B of the interval, or N for a window;
// - plus the permitted refunds;
// - plus B or N for each permitted reset, each restore and each deletion of the pool;
// - plus N each time that a later window begins, whether the clock has run or jumped there.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/core/central/messages.h"
#include "tools/check/limit_set_model.h"

namespace holdfast::sim {

class CentralBoundChecker {
 public:
  // The next three methods report what the log shows, before any caller can know it.
  void OnDefinition(BootTime now, const core::LimitSpec& spec);
  // `index` is that of the group's line for this pool.
  void OnDecided(BootTime now, const check::LimitSetModel::Group& group, std::size_t index);
  // Every bucket may be full again.
  void OnBucketsForgotten(BootTime now) { credits_.push_back({.at = now, .fills = true}); }

  // Records a take that a caller was told of. Returns false if some interval exceeds its bound.
  bool Admit(const std::string& key, MilliTokens cost, BootTime requested, BootTime now);

 private:
  // Something that raises the bound of every interval that contains it.
  struct Credit {
    BootTime at{};
    std::optional<std::string> key{};  // It is absent if all buckets are concerned.
    MilliTokens refund = 0;
    bool fills = false;
    // These are the size of a definition that was in force until then.
    MilliTokens rate = 0;
    MilliTokens capacity = 0;
  };

  // Returns the rate per second, rounded up.
  MilliTokens Rate() const;

  core::LimitSpec spec_;
  std::vector<Credit> credits_;  // In the order of time.
  // This holds the admitted costs of each key, by the time of their requests.
  std::map<std::string, std::multimap<BootTime, MilliTokens>> admitted_;
  std::chrono::seconds window_{};  // The end of the window that the last request was stamped with.
  Duration spent_at_{};            // The state time of the last take that was paid.
};

}  // namespace holdfast::sim
