// Checks I14. Only the holder of a lock records a run, the record lasts for as long as it was asked
// to or until it is forgotten, and a job is reported as done only with such a record.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/id.h"
#include "tools/check/rules.h"

namespace holdfast::check {

class RunRules final : public Rules {
 public:
  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  // A lock and the key of a run.
  using Key = std::pair<std::string, std::string>;
  struct Success {
    Id128 lease_id{};
    Timestamp until{};
  };
  using Successes = std::map<Key, Success>;

  // Each returns the rule that is broken, or an empty text.
  std::string Judge(const core::Batch& batch, const core::Command& command,
                    const core::Outcome& outcome, bool backlog);
  static std::string JudgeDue(const Successes& successes, const core::CheckRun& check,
                              const core::RunDue& due, Timestamp now);

  // Whether the log has seen such a record, in any epoch of the namespace, that lasts until `now`.
  bool HasRecord(const std::string& name_space, const Key& key, Timestamp now) const;

  // By namespace and domain epoch, because an epoch may begin without the records of earlier ones.
  // One log cannot show when it must have them, so sim::RegionJobs checks that.
  std::map<std::pair<std::string, std::uint64_t>, Successes> successes_;
  // The namespace, the lock and the ID of each lease that has not ended before this batch.
  std::set<std::tuple<std::string, std::string, Id128>> leases_;
};

}  // namespace holdfast::check
