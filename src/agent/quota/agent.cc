// Wires the agent's identity, its connection and its leases together, and charges requests to the
// buckets.
#include "agent/quota/agent.h"

#include <utility>

#include "client/bucket/charge.h"
#include "client/library/release_quota_leases.h"
#include "client/library/single_call.h"
#include "common/base/log.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

// Logs the state of the leases.
class LeaseLog final : public client::QuotaLeaseListener {
 public:
  LeaseLog(std::string agent, std::string region, std::function<void(const Error&)> on_fatal)
      : agent_(std::move(agent)), region_(std::move(region)), on_fatal_(std::move(on_fatal)) {}

  void OnRenewed() override {
    log::Info("quota leases are being renewed agent={} region={}", agent_, region_);
  }
  void OnRenewalFailed(const Error& error) override {
    log::Warning("cannot renew the quota leases code={} error=\"{}\"", ErrorCodeName(error.code),
                 error.message);
  }
  void OnNewIncarnation(std::uint64_t start) override {
    log::Warning(
        "the quota leases expired; new leases start without their unspent tokens agent={} start={}",
        agent_, start);
  }
  void OnFatal(const Error& error) override { on_fatal_(error); }

 private:
  const std::string agent_;
  const std::string region_;
  const std::function<void(const Error&)> on_fatal_;
};

}  // namespace

Result<std::unique_ptr<Agent>> Agent::Start(storage::FileSystem& files, AgentOptions options) {
  if (const Status valid = core::ValidateLabel(options.region, "region"); !valid.ok()) {
    return InvalidArgument("region", valid.error().limit, "the region name is not valid");
  }
  auto connection = client::Connect(options.service);
  if (!connection.ok()) {
    return connection.error();
  }
  auto identity = Identity::Open(files, options.state_directory, options.name);
  if (!identity.ok()) {
    return identity.error();
  }
  if (Status begun = identity->BeginIncarnation(); !begun.ok()) {
    return begun.error();
  }
  return std::unique_ptr<Agent>(
      new Agent(std::move(*identity), std::move(*connection), std::move(options)));
}

Agent::Agent(Identity identity, client::Connection connection, AgentOptions options)
    : identity_(std::move(identity)),
      listener_(
          std::make_unique<LeaseLog>(identity_.id(), options.region, std::move(options.on_fatal))),
      runner_(std::move(connection.transport), connection.options.endpoints,
              connection.options.metrics),
      leases_(std::make_shared<client::QuotaLeases>(
          runner_.shared(), identity_,
          client::QuotaAgentInfo{connection.options.namespace_name, identity_.id(), options.region},
          *listener_, runner_.Now())),
      offers_(runner_, leases_) {
  if (options.token_source) {
    runner_.SetTokenSource(std::move(options.token_source));
  }
  runner_.Post([this] { runner_.Add(leases_); });
}

Agent::~Agent() = default;

Result<std::vector<TakeResult>> Agent::Take(const std::vector<Price>& prices) {
  std::vector<client::LeasedPool*> pools;
  std::vector<bucket::Charge> charges;
  for (const Price& price : prices) {
    const Result<client::LeasedPool*> pool = leases_->Find(price.pool);
    if (!pool.ok()) {
      return pool.error();
    }
    pools.push_back(*pool);
    charges.push_back({.bucket = &(*pool)->bucket, .cost = price.cost, .decision = {}});
  }
  SystemClock clock;
  const bucket::Charge* const refused = bucket::TryTakeAll(charges, clock);
  for (std::size_t i = 0; i < charges.size(); ++i) {
    if (&charges[i] == refused || (refused == nullptr && charges[i].cost > 0)) {
      pools[i]->decisions.Count(charges[i].cost, charges[i].decision);
    }
  }
  std::vector<TakeResult> taken;
  for (std::size_t i = 0; i < charges.size(); ++i) {
    bucket::Charge& charge = charges[i];
    if (refused != nullptr && &charge != refused) {
      charge.decision = charge.bucket->TryTake(0, clock);
    }
    taken.push_back({charge.decision,
                     {pools[i]->rate.load(std::memory_order_relaxed),
                      pools[i]->burst.load(std::memory_order_relaxed)},
                     pools[i]->availability.load(std::memory_order_relaxed)});
  }
  return taken;
}

void Agent::RenewSoon() {
  offers_.RenewSoon();
}

void Agent::CallService(client::RawRequest request, Duration timeout, ResponseCallback done) {
  runner_.Post([this, request = std::move(request), timeout, done = std::move(done)] {
    const BootTime now = runner_.Now();
    const client::CallOptions call{.attempt_timeout = timeout, .deadline = now + timeout};
    runner_.Add(std::make_shared<client::SingleCall>(
        runner_.shared(), request, call,
        [done](const Result<client::SingleCall::Answer>& answer) {
          done(answer.ok() ? Result<std::string>(answer->body) : answer.error());
        },
        now));
  });
}

Status Agent::Leave() {
  return client::ReleaseQuotaLeases(runner_, leases_).get();
}

}  // namespace holdfast::agent
