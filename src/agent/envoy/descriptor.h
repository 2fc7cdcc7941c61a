// One descriptor of a request from Envoy: the rule that it matches, what it costs, and the status
// that Envoy gets for it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/envoy/rules.h"
#include "holdfast/result.h"
#include "service/limits/price.h"

namespace envoy::service::ratelimit::v3 {
class RateLimitRequest;
class RateLimitResponse_DescriptorStatus;
}  // namespace envoy::service::ratelimit::v3

namespace holdfast::envoy {

namespace rls = ::envoy::service::ratelimit::v3;

struct Descriptor {
  const Rule* rule = nullptr;  // It is null if nothing limits the descriptor.
  // Owns `rule` if the request has brought its own limit.
  std::unique_ptr<const Rule> override_rule;
  // It is empty if the result does not depend on a pool.
  std::optional<limits::Price> price;
  // In quota mode, the descriptors with the same value are one quota. Otherwise it is empty.
  std::string quota;

  std::optional<limits::Decision> decision;
  bool over_limit = false;
  // The service did not decide, and the rule leaves the consequence to Envoy.
  bool undecided = false;

  // Returns whether the price reports a past cost, which applies whatever happens to the request.
  bool IsAdjustment() const;
  // Returns whether the price is paid whatever the other descriptors decide.
  bool IsPaidAlone() const { return IsAdjustment() || (price && rule->CountsRefused()); }
};

// Validates a request, and finds the rule and the price of each descriptor. `rules` must outlive
// the result.
Result<std::vector<Descriptor>> MatchDescriptors(const rls::RateLimitRequest& request,
                                                 const Rules& rules);

void WriteStatus(const Descriptor& descriptor, rls::RateLimitResponse_DescriptorStatus& status);

// Returns when a descriptor that is over its limit can pass, or nothing if waiting cannot help.
std::optional<Duration> RetryAfter(const Descriptor& descriptor);

}  // namespace holdfast::envoy
