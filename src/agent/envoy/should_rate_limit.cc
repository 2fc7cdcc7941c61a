// Connects the rate limit handler to the gRPC listener, and supplies its random jitter.
#include "agent/envoy/should_rate_limit.h"

#include <memory>
#include <random>
#include <utility>

#include "agent/envoy/rate_limit_handler.h"
#include "common/base/errors.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"

namespace holdfast::envoy {

namespace rls = ::envoy::service::ratelimit::v3;

agent::GrpcFront::Method ShouldRateLimit(std::optional<Rules> rules, agent::TakeFunction take) {
  const auto shared = std::make_shared<const std::optional<Rules>>(std::move(rules));
  return agent::MethodOf<rls::RateLimitRequest, rls::RateLimitResponse>(
      [shared, take = std::move(take)](const rls::RateLimitRequest& request,
                                       rls::RateLimitResponse& response) -> Status {
        if (!shared->has_value()) {
          return UnsupportedError(
              "this agent has no rules for Envoy's descriptors: start it with --rules FILE");
        }
        thread_local std::minstd_rand random{std::random_device{}()};
        const double jitter = std::uniform_real_distribution<double>(0, 1)(random);
        return HandleRateLimitRequest(request, **shared, take, jitter, response);
      });
}

}  // namespace holdfast::envoy
