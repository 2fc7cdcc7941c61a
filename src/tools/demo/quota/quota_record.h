// Everything that `holdfast quota demo` has observed: the responses of all agents, the limits that
// were in force, and the events of the demo. It has no clock. Times count from the demo's start.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "common/cmdline/output.h"
#include "tools/demo/quota/quota_bound.h"
#include "tools/demo/quota/quota_plot.h"

namespace holdfast::demo {

struct QuotaResponse {
  std::size_t region = 0;
  Duration sent{};  // When the request was sent.
  Duration received{};
  MilliTokens cost = 0;
  bool admitted = false;
  MilliTokens leased = 0;  // The rate of the agent's lease, or 0 if it has none.
};

// Average rates, in tokens per second.
struct QuotaRates {
  MilliTokens offered = 0;
  MilliTokens admitted = 0;
};

class QuotaRecord {
 public:
  QuotaRecord(std::vector<std::string> regions, QuotaSize limit);

  // Responses must be added in the order of their arrival, and limits in the order of their times.
  void AddResponses(const std::vector<QuotaResponse>& responses);
  void AddLimit(Duration since, QuotaSize size) { limits_.push_back({since, size}); }
  // Adds an event that the plot shows.
  void AddEvent(Duration at, std::string text) { events_.push_back({at, std::move(text)}); }

  const std::vector<std::string>& regions() const { return regions_; }
  const std::vector<QuotaResponse>& responses() const { return responses_; }
  // `begin` must be before `end`.
  QuotaRates MeasureRates(std::size_t region, Duration begin, Duration end) const;
  WorstInterval CheckBound() const;

  // Returns the rates in each step of time. An incomplete last step is left out.
  QuotaCurves ToCurves(Duration step) const;
  // Returns all measurements as fields of the JSON report.
  cli::Object ToObject(Duration step) const;

 private:
  const std::vector<std::string> regions_;
  std::vector<LimitInForce> limits_;
  std::vector<QuotaResponse> responses_;
  std::vector<QuotaCurves::Event> events_;
};

}  // namespace holdfast::demo
