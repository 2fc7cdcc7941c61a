// What was seen of a quota while regions spent it: every answer of their agents, the limits that
// were in force, and what happened. It has no clock; times count from its begin.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "common/cmdline/output.h"
#include "tools/demo/quota/quota_bound.h"
#include "tools/demo/quota/quota_plot.h"

namespace holdfast::cli {

struct QuotaAnswer {
  std::size_t region = 0;
  Duration asked{};
  Duration answered{};
  MilliTokens cost = 0;
  bool admitted = false;
  MilliTokens leased = 0;  // rate of the agent's lease, 0 without one
};

// Tokens of one second.
struct QuotaFlow {
  MilliTokens offered = 0;
  MilliTokens admitted = 0;
};

class QuotaRecord {
 public:
  QuotaRecord(std::vector<std::string> regions, QuotaSize limit);

  // In the order in which they came.
  void Add(const std::vector<QuotaAnswer>& answers);
  void SetInForce(Duration since, QuotaSize size) { limits_.push_back({since, size}); }
  void Mark(Duration at, std::string text) { marks_.push_back({at, std::move(text)}); }

  const std::vector<std::string>& regions() const { return regions_; }
  const std::vector<QuotaAnswer>& answers() const { return answers_; }
  QuotaFlow Flow(std::size_t region, Duration begin, Duration end) const;
  BoundUse Bound() const;

  // Whole steps only.
  QuotaCurves Curves(Duration step) const;
  // Everything measured, as fields of a report.
  Object ToObject(Duration step) const;

 private:
  const std::vector<std::string> regions_;
  std::vector<LimitInForce> limits_;
  std::vector<QuotaAnswer> answers_;
  std::vector<QuotaCurves::Mark> marks_;
};

}  // namespace holdfast::cli
