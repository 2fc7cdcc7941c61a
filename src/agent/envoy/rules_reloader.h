// Decides when the contents of the rules files replace the rules in use. It compares contents and
// not modification times, so it also notices a swapped symbolic link. It does no I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "agent/envoy/rules_file.h"

namespace holdfast::envoy {

// Rules, with the files and options that they were parsed from.
struct LoadedRules {
  RulesOptions options;
  std::vector<RulesText> files;
  std::shared_ptr<const Rules> rules;
};

struct ReloadCounts {
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
  bool last_failed = false;
};

class RulesReloader {
 public:
  // The result of ReadRulesFiles().
  using Contents = Result<std::vector<RulesText>>;

  explicit RulesReloader(LoadedRules loaded);

  // Handles a periodic read of the files. New contents are loaded once two reads in a row agree, so
  // that a file is not loaded while it is being written. Returns the outcome if it loaded them.
  std::optional<Status> Poll(Contents contents);
  // Loads the contents at once. If they are bad, the previous rules stay.
  Status Load(Contents contents);

  const std::shared_ptr<const Rules>& rules() const { return rules_; }
  const ReloadCounts& counts() const { return counts_; }

 private:
  const RulesOptions options_;
  std::shared_ptr<const Rules> rules_;
  Contents tried_;                   // The contents of the last load, whether or not it succeeded.
  std::optional<Contents> pending_;  // New contents that only the last read has seen.
  ReloadCounts counts_;
};

}  // namespace holdfast::envoy
