// Connects the rate limit handler to the gRPC listener, and supplies its random jitter.
#include "agent/envoy/should_rate_limit.h"

#include <random>
#include <utility>

#include "agent/envoy/rate_limit_handler.h"
#include "common/base/errors.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"

namespace holdfast::envoy {

namespace rls = ::envoy::service::ratelimit::v3;

agent::GrpcFront::Method ShouldRateLimit(RulesSource source, limits::Limiter& limiter) {
  return agent::MethodOf<rls::RateLimitRequest, rls::RateLimitResponse>(
      [source = std::move(source), &limiter](const rls::RateLimitRequest& request,
                                             BootTime deadline, ResponseCallback done) {
        std::shared_ptr<const Rules> rules = source();
        if (rules->domains.empty()) {
          return done(UnsupportedError(
              "this agent has no rules for Envoy's descriptors: start it with --rules FILE, and "
              "give that file a domain"));
        }
        thread_local std::minstd_rand random{std::random_device{}()};
        const double jitter = std::uniform_real_distribution<double>(0, 1)(random);
        HandleRateLimitRequest(request, std::move(rules), limiter, deadline, jitter,
                               std::move(done));
      });
}

}  // namespace holdfast::envoy
