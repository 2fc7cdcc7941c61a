// Implements the installed LeaseKeeper: QuotaLeases without a thread, for applications that bring
// their own transport.
#include "holdfast/lease_keeper.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "client/library/process_agent.h"
#include "client/library/runner.h"

namespace holdfast::client {

class LeaseKeeper::Impl {
 public:
  explicit Impl(const LeaseKeeperOptions& options)
      : shared(random, 1),
        leases(shared, agent,
               QuotaAgentInfo{options.namespace_name.empty() ? "default" : options.namespace_name,
                              agent.id(), options.region},
               agent, clock.Now()) {}

  // Fails the attempts whose deadline has passed, since QuotaLeases needs an outcome for each one.
  void FailOverdueAttempts(BootTime now) {
    for (auto sent = deadlines.begin(); sent != deadlines.end();) {
      if (now < sent->second) {
        ++sent;
        continue;
      }
      leases.OnFailure(sent->first,
                       {.error = MakeError(ErrorCode::kUnavailable, "a renewal timed out")}, now);
      sent = deadlines.erase(sent);
    }
  }

  SystemClock clock;
  SystemRandom random;
  CallShared shared;
  ProcessAgent agent;
  QuotaLeases leases;
  std::map<AttemptId, BootTime> deadlines;  // The attempts that are in flight.
};

LeaseKeeper::LeaseKeeper(const LeaseKeeperOptions& options)
    : impl_(std::make_unique<Impl>(options)) {}
LeaseKeeper::~LeaseKeeper() = default;

Result<bucket::Share> LeaseKeeper::Add(const std::string& pool) {
  return impl_->agent.Add(impl_->leases, pool, nullptr);
}

Result<bucket::Share> LeaseKeeper::Add(const std::string& pool,
                                       std::shared_ptr<bucket::ForeignBucket> bucket) {
  return impl_->agent.Add(impl_->leases, pool, std::move(bucket));
}

std::optional<LeaseMessage> LeaseKeeper::Poll() {
  const BootTime now = impl_->clock.Now();
  impl_->FailOverdueAttempts(now);
  std::vector<Outgoing> out;
  impl_->leases.Advance(now, out);
  if (out.empty()) {
    return std::nullopt;
  }
  auto& request = std::get<RawRequest>(out.front().request);
  const AttemptOrder& attempt = out.front().attempt;
  impl_->deadlines.emplace(attempt.id, attempt.deadline);
  return LeaseMessage{static_cast<std::uint64_t>(attempt.id), request.method,
                      std::move(request.body)};
}

Duration LeaseKeeper::TimeToWait() const {
  return std::max(impl_->leases.NextWake() - impl_->clock.Now(), Duration{});
}

void LeaseKeeper::Take(std::uint64_t id, std::string_view answer) {
  if (impl_->deadlines.erase(AttemptId{id}) > 0) {
    impl_->leases.OnReply(AttemptId{id}, RawReply{std::string(answer)}, impl_->clock.Now());
  }
}

LeaseMessage LeaseKeeper::End() {
  RawRequest request = impl_->leases.Leave(impl_->clock.Now());
  return {0, request.method, std::move(request.body)};
}

Status LeaseKeeper::Renewed() const {
  return impl_->agent.Renewed();
}

}  // namespace holdfast::client
