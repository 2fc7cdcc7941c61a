// Wires the parts of the agent together. A request that needs no I/O is decided on the caller's
// thread, and any other goes to the dispatcher.
#include "agent/limiter/agent.h"

#include <cstring>
#include <optional>
#include <utility>

#include "agent/limiter/dispatcher.h"
#include "agent/limiter/identity.h"
#include "agent/limiter/metrics.h"
#include "agent/limiter/pools_file.h"
#include "client/library/connect.h"
#include "client/library/offer_listener.h"
#include "client/library/release_quota_leases.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

constexpr Duration kFirstLeaseWaitMax = Seconds(30);

// Logs the state of the leases, and reports whether their renewals fail.
class LeaseLog final : public client::QuotaLeaseListener {
 public:
  LeaseLog(std::string agent, std::string region, std::function<void(const Error&)> on_fatal,
           std::function<void(bool)> on_failing)
      : agent_(std::move(agent)),
        region_(std::move(region)),
        on_fatal_(std::move(on_fatal)),
        on_failing_(std::move(on_failing)) {}

  void OnRenewed() override {
    log::Info("quota leases are being renewed agent={} region={}", agent_, region_);
    on_failing_(false);
  }
  void OnRenewalFailed(const Error& error) override {
    log::Warning("cannot renew the quota leases code={} error=\"{}\"", ErrorCodeName(error.code),
                 error.message);
    on_failing_(true);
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
  const std::function<void(bool)> on_failing_;
};

Status CheckAgentOptions(const AgentOptions& options) {
  if (const Status valid = core::ValidateLabel(options.region, "region");
      !valid.ok() && !options.region.empty()) {
    return InvalidArgument("region", valid.error().limit, "the region name is not valid");
  }
  for (const std::string& pool : options.pools) {
    if (const Status valid = core::ValidateResource(pool); !valid.ok()) {
      return InvalidArgument("pools", valid.error().limit,
                             core::Quoted(pool) + " is not a valid pool name");
    }
  }
  return core::First(
      {core::CheckRange(options.first_lease_wait, Duration{}, kFirstLeaseWaitMax,
                        "first-lease-wait"),
       core::CheckRange(options.local_keys_max, 1, LocalBuckets::kKeysMax, "local-max-keys")});
}

std::uint64_t DrawHashSeed() {
  const Id128 bits = RandomId();
  std::uint64_t seed = 0;
  std::memcpy(&seed, bits.data(), sizeof seed);
  return seed;
}

// The file is only a cache, so the agent starts without it if it cannot be read.
std::vector<KnownPool> ReadKnownPools(const PoolsFile& file) {
  Result<std::vector<KnownPool>> pools = file.Read();
  if (!pools.ok()) {
    log::Warning("ignoring the saved definitions of pools error=\"{}\"", pools.error().message);
    return {};
  }
  return std::move(*pools);
}

std::shared_ptr<client::Runner> StartRunner(client::Connection& connection,
                                            const AgentOptions& options) {
  auto runner = std::make_shared<client::Runner>(
      std::move(connection.transport), connection.options.endpoints, connection.options.metrics);
  if (options.token_source) {
    runner->SetTokenSource(options.token_source);
  }
  return runner;
}

}  // namespace

struct Agent::Parts {
  Parts(storage::FileSystem& files, Identity own_identity, client::Connection connection,
        std::optional<client::Connection> global, AgentOptions options);
  ~Parts();
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  Identity identity;
  SystemClock clock;
  MemoryLimits memory;
  LeaseLog lease_log;
  std::shared_ptr<client::Runner> runner;
  std::shared_ptr<client::Runner> lease_runner;  // It is the same one without a global cluster.
  std::shared_ptr<client::QuotaLeases> leases;   // It is null without a region.
  std::unique_ptr<PoolRouter> router;
  std::unique_ptr<PoolsFileWriter> writer;  // It is null without a state directory.
  std::shared_ptr<Dispatcher> dispatcher;
  std::unique_ptr<client::OfferListener> offers;
};

Agent::Parts::Parts(storage::FileSystem& files, Identity own_identity,
                    client::Connection connection, std::optional<client::Connection> global,
                    AgentOptions options)
    : identity(std::move(own_identity)),
      memory(clock, options.local_keys_max, DrawHashSeed()),
      lease_log(identity.id(), options.region, std::move(options.on_fatal),
                [this](bool failing) { dispatcher->SetRenewalsFailing(failing); }),
      runner(StartRunner(connection, options)),
      lease_runner(global.has_value() ? StartRunner(*global, options) : runner) {
  const std::string& name_space = connection.options.namespace_name;
  if (!options.region.empty()) {
    leases = std::make_shared<client::QuotaLeases>(
        lease_runner->shared(), identity,
        client::QuotaAgentInfo{name_space, identity.id(), options.region}, lease_log, clock.Now());
  }
  const PoolsFile file(files, options.state_directory, name_space);
  const bool has_file = !options.state_directory.empty();
  router = std::make_unique<PoolRouter>(
      memory, leases.get(), has_file ? ReadKnownPools(file) : std::vector<KnownPool>{}, [this] {
        if (writer != nullptr) {
          writer->MarkChanged();
        }
      });
  if (has_file) {
    writer = std::make_unique<PoolsFileWriter>(file, [this] { return router->KnownPools(); });
  }
  dispatcher = std::make_shared<Dispatcher>(
      *runner, *lease_runner, *router, memory, leases.get(),
      Dispatcher::Options{name_space,
                          {options.first_lease_wait,
                           options.admits_unknown_pools,
                           {.endpoints = connection.options.endpoints.size()}},
                          std::move(options.pools),
                          options.expects_service});
  runner->Post([this] { runner->Add(dispatcher); });
  if (leases != nullptr) {
    lease_runner->Post([this] { lease_runner->Add(leases); });
    offers = std::make_unique<client::OfferListener>(*lease_runner, leases);
  }
}

// The runners' threads use each other and every other member, so they must end first.
Agent::Parts::~Parts() {
  dispatcher->Stop();
  offers.reset();
  lease_runner->Stop();
  runner.reset();
  lease_runner.reset();
}

Result<std::unique_ptr<Agent>> Agent::Start(storage::FileSystem& files, AgentOptions options) {
  if (const Status valid = CheckAgentOptions(options); !valid.ok()) {
    return valid.error();
  }
  auto connection = client::Connect(options.service);
  if (!connection.ok()) {
    return connection.error();
  }
  std::optional<client::Connection> global;
  if (!options.global_endpoints.empty()) {
    client::ClientOptions wanted = options.service;
    wanted.endpoints = options.global_endpoints;
    wanted.endpoint_order = client::EndpointOrder::kListed;
    HF_ASSIGN_OR_RETURN(global, client::Connect(wanted));
  }
  auto identity = Identity::Open(files, options.state_directory, options.name);
  if (!identity.ok()) {
    return identity.error();
  }
  if (Status begun = identity->BeginIncarnation(); !begun.ok()) {
    return begun.error();
  }
  return std::unique_ptr<Agent>(new Agent(std::make_unique<Parts>(
      files, std::move(*identity), std::move(*connection), std::move(global), std::move(options))));
}

Agent::Agent(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Agent::~Agent() = default;

const std::string& Agent::id() const {
  return parts_->identity.id();
}

void Agent::Decide(std::vector<limits::Price> prices, BootTime deadline, Callback done) {
  DecideInOrder(0, std::move(prices), deadline, std::move(done));
}

void Agent::DecideInOrder(std::uint64_t pipeline, std::vector<limits::Price> prices,
                          BootTime deadline, Callback done) {
  HF_CHECK(!prices.empty() && prices.size() <= limits::kPricesMax,
           "a request has 1 to kPricesMax prices");
  LimitRequest request{std::move(prices), deadline, std::move(done), pipeline};
  if (const Status routed = parts_->router->Route(request, parts_->clock.Now()); !routed.ok()) {
    parts_->memory.Fail(request, routed.error());
  } else if (WaitingRequests::IsNeededFor(request)) {
    parts_->dispatcher->Submit(std::move(request));
  } else {
    parts_->memory.Finish(request);
  }
}

void Agent::SetLocalLimits(const std::map<std::string, core::LimitSpec>& limits) {
  parts_->memory.SetLocalLimits(limits);
}

void Agent::KeepPools(std::vector<std::string> pools) {
  parts_->dispatcher->KeepPools(std::move(pools));
}

Status Agent::CheckReady() const {
  const std::optional<std::string> pool = parts_->dispatcher->snapshot().unready_pool;
  return pool.has_value() ? UnavailableError("the agent is still waiting for the pool " + *pool)
                          : Status();
}

void Agent::OnLeasedPoolCreated(const std::string& pool) {
  parts_->router->OnLeasedPoolCreated(pool, parts_->clock.Now());
  // The service has just responded, so an earlier failure of a renewal is out of date.
  parts_->dispatcher->SetRenewalsFailing(false);
}

std::string Agent::Metrics() const {
  return FormatLimiterMetrics(parts_->leases.get(), parts_->memory, parts_->dispatcher->snapshot());
}

void Agent::CallService(client::RawRequest request, Duration timeout, ResponseCallback done) {
  parts_->dispatcher->lease_caller(timeout)(std::move(request), client::Repeat::kIdempotent,
                                            std::move(done));
}

void Agent::StopWaiting() {
  parts_->dispatcher->Stop();
}

Status Agent::Leave() {
  return parts_->leases == nullptr
             ? Status()
             : client::ReleaseQuotaLeases(*parts_->lease_runner, parts_->leases).get();
}

}  // namespace holdfast::agent
