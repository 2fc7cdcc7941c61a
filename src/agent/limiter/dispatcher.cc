// Sends each command of takes as one attempt of the runner, so that nothing can repeat it (R2).
#include "agent/limiter/dispatcher.h"

#include <algorithm>
#include <future>
#include <utility>

#include "agent/limiter/pool_listing.h"
#include "client/library/single_call.h"
#include "common/base/errors.h"
#include "common/base/log.h"

namespace holdfast::agent {
namespace {

// The requests that may be on their way to the runner's thread.
constexpr std::size_t kSubmittedMax = 16'384;
constexpr Duration kOwnCallTimeout = Seconds(2);
constexpr Duration kMaintenanceInterval = Seconds(1);
constexpr Duration kShadowLookupInterval = Seconds(5);
// Each further thousand pools add one interval, which bounds the load on the service.
constexpr Duration kListingInterval = Seconds(15);
constexpr Duration kListingRetry = Seconds(1);
// A call to the global cluster crosses between regions up to five times.
constexpr Duration kGlobalCallDelay = Seconds(2);

void Call(client::Runner& runner, client::RawRequest request, client::Repeat repeat,
          Duration timeout, std::function<void(const Result<std::string>&)> done) {
  runner.Post([&runner, request = std::move(request), repeat, timeout, done = std::move(done)] {
    const BootTime now = runner.Now();
    const client::CallOptions call{
        .repeat = repeat, .attempt_timeout = timeout, .deadline = now + timeout};
    runner.Add(std::make_shared<client::SingleCall>(
        runner.shared(), request, call,
        [done](const Result<client::SingleCall::Answer>& answer) {
          done(answer.ok() ? Result<std::string>(answer->body) : answer.error());
        },
        now));
  });
}

}  // namespace

Dispatcher::Dispatcher(client::Runner& runner, client::Runner& lease_runner, PoolRouter& router,
                       MemoryLimits& memory, client::QuotaLeases* leases, Options options)
    : runner_(runner),
      lease_runner_(lease_runner),
      router_(router),
      memory_(memory),
      leases_(leases),
      name_space_(std::move(options.name_space)),
      waiting_(router, memory, options.waiting),
      kept_(options.required_pools),
      expects_service_(options.expects_service) {
  snapshot_.unready_pool = kept_.FindUnready();
}

void Dispatcher::Post(std::function<void(BootTime)> task) {
  runner_.Post([this, task = std::move(task)] {
    task(runner_.Now());
    runner_.Touch(*this);
  });
}

void Dispatcher::Submit(LimitRequest request) {
  std::unique_lock lock(mutex_);
  if (is_stopped_ || submitted_.size() == kSubmittedMax) {
    const auto outcome =
        is_stopped_ ? CentralTakes::Outcome::kUnavailable : CentralTakes::Outcome::kOverloaded;
    lock.unlock();
    return memory_.FinishWithoutService(request, outcome);
  }
  submitted_.push_back(std::move(request));
  const bool is_first = submitted_.size() == 1;
  lock.unlock();
  if (is_first) {
    Post([this](BootTime now) { AcceptSubmitted(now); });
  }
}

void Dispatcher::AcceptSubmitted(BootTime now) {
  std::unique_lock lock(mutex_);
  std::vector<LimitRequest> requests = std::exchange(submitted_, {});
  lock.unlock();
  for (LimitRequest& request : requests) {
    waiting_.Add(std::move(request), now);
  }
}

void Dispatcher::KeepPools(std::vector<std::string> pools) {
  Post([this, pools = std::move(pools)](BootTime now) {
    for (const std::string& name : kept_.SetOptional(pools)) {
      lease_runner_.Post([this, name] { router_.StopKeeping(name); });
    }
    next_maintenance_at_ = now;
  });
}

void Dispatcher::SetRenewalsFailing(bool failing) {
  Post([this, failing](BootTime /*now*/) {
    renewals_failing_ = failing;
    waiting_.SetRenewalsFailing(failing);
  });
}

ServiceCaller Dispatcher::caller() {
  return [this](client::RawRequest request, client::Repeat repeat, auto done) {
    Call(
        runner_, std::move(request), repeat, kOwnCallTimeout,
        [this, called_at = runner_.Now(), done = std::move(done)](const Result<std::string>& body) {
          if (body.ok()) {
            Post([this, called_at](BootTime now) {
              waiting_.takes().OnOtherResponse(called_at, now);
            });
          }
          done(body);
        });
  };
}

ServiceCaller Dispatcher::lease_caller(Duration timeout) {
  timeout += &lease_runner_ == &runner_ ? Duration::zero() : kGlobalCallDelay;
  return [this, timeout](client::RawRequest request, client::Repeat repeat, auto done) {
    Call(lease_runner_, std::move(request), repeat, timeout,
         [this, done = std::move(done)](const Result<std::string>& body) {
           runner_.Post([done, body] { done(body); });
         });
  };
}

void Dispatcher::Stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  lock.unlock();
  const auto stopped = std::make_shared<std::promise<void>>();
  Post([this, stopped](BootTime now) {
    AcceptSubmitted(now);
    waiting_.Stop(now);
    router_.SaveShadowFlags(now);
    stopped->set_value();
  });
  stopped->get_future().wait();
}

Dispatcher::Snapshot Dispatcher::snapshot() const {
  const std::lock_guard lock(mutex_);
  return snapshot_;
}

void Dispatcher::Advance(BootTime now, std::vector<client::Outgoing>& out) {
  if (now >= next_maintenance_at_) {
    RunMaintenance(now);
  }
  WaitingRequests::Output output = waiting_.Advance(now);
  for (CentralTakes::Command& command : output.commands) {
    Send({std::move(command), runner_.shared().endpoints.current()}, out);
  }
  LogOutage(now);
  for (const std::string& name : output.lookups) {
    StartLookup(name);
  }
  RequestLeases(std::move(output.leases));
  const std::lock_guard lock(mutex_);
  snapshot_ = {waiting_.takes().counts(), waiting_.counts(), waiting_.takes().waiting_lines(),
               kept_.FindUnready()};
}

void Dispatcher::Send(SentTake take, std::vector<client::Outgoing>& out) {
  const CentralTakes::Command& command = take.command;
  const client::AttemptOrder attempt{client::AttemptId{++runner_.shared().attempts_made},
                                     take.endpoint, command.deadline};
  if (command.probe.has_value()) {
    out.push_back({attempt, EncodeTakeCommand(name_space_, {*command.probe})});
  } else {
    out.push_back({attempt, EncodeTakeCommand(name_space_, command.lines)});
  }
  sent_[attempt.id] = std::move(take);
}

void Dispatcher::LogOutage(BootTime now) {
  const CentralTakes& takes = waiting_.takes();
  if (takes.is_outage() && !outage_since_.has_value()) {
    outage_since_ = now;
    log::Warning("the service is away, so requests for central pools are not counted");
  } else if (!takes.is_outage() && outage_since_.has_value()) {
    log::Info("the service is back outage_ms={} undecided_requests={} dropped_charges={}",
              ToMillis(now - *outage_since_),
              takes.counts().unavailable - counts_before_outage_.unavailable,
              takes.counts().dropped_charges - counts_before_outage_.dropped_charges);
    outage_since_.reset();
  }
  if (takes.is_reachable()) {
    counts_before_outage_ = takes.counts();
  }
}

BootTime Dispatcher::NextWake() const {
  return std::min(waiting_.NextWake(), next_maintenance_at_);
}

void Dispatcher::RunMaintenance(BootTime now) {
  next_maintenance_at_ = now + kMaintenanceInterval;
  memory_.RemoveFullBuckets();
  memory_.stats().WarnIfDue();
  if (expects_service_ && now >= next_listing_at_) {
    StartListing();
  }
  KeptPools::Output output;
  kept_.Review(Resolver(now), now, output);
  ApplyKept(output, now);
  const std::vector<std::string> unconfirmed = router_.SaveShadowFlags(now);
  if (now >= next_shadow_lookups_at_) {
    next_shadow_lookups_at_ = now + kShadowLookupInterval;
    for (const std::string& name : unconfirmed) {
      waiting_.LookUp(name, now);
    }
  }
}

void Dispatcher::StartListing() {
  next_listing_at_ = BootTime::max();
  ListUsablePools(caller(), name_space_, [this](const Result<PoolListing>& listing) {
    Post([this, listing](BootTime now) {
      next_listing_at_ = now + kListingInterval;
      if (listing.ok()) {
        router_.OnListing(*listing);
        next_listing_at_ +=
            kListingInterval * static_cast<std::int64_t>(listing->pools.size() / 1000);
      } else if (listing.error().code == ErrorCode::kUnavailable) {
        next_listing_at_ = now + kListingRetry;
      } else if (listing_warnings_.Allow()) {
        log::Warning("cannot list the central pools code={} error=\"{}\"",
                     ErrorCodeName(listing.error().code), listing.error().message);
      }
    });
  });
}

KeptPools::Resolve Dispatcher::Resolver(BootTime now) {
  return [this, now](const std::string& name) { return router_.Keep(name, now); };
}

void Dispatcher::ApplyKept(const KeptPools::Output& output, BootTime now) {
  for (const std::string& name : output.lookups) {
    waiting_.LookUp(name, now);
  }
  std::vector<WaitingRequests::LeaseRequest> leases;
  for (const std::string& name : output.leases) {
    leases.push_back({name, 0});
  }
  RequestLeases(std::move(leases));
  for (const auto& [name, reason] : output.unusable) {
    log::Warning("a configured pool cannot be used pool={} reason={}", name,
                 limits::ReasonName(reason));
  }
}

void Dispatcher::StartLookup(const std::string& name) {
  const auto on_done = [this, name](const Result<PoolLookup>& lookup) {
    Post([this, name, lookup](BootTime now) {
      waiting_.OnLookup(name, lookup, now);
      if (lookup.ok()) {
        KeptPools::Output output;
        kept_.OnLookup(name, Resolver(now), now, output);
        ApplyKept(output, now);
      } else if (lookup_warnings_.Allow()) {
        log::Warning("cannot look up a pool code={} error=\"{}\"",
                     ErrorCodeName(lookup.error().code), lookup.error().message);
      }
    });
  };
  LookUpPool(lease_caller(kOwnCallTimeout), caller(), name_space_, name, on_done);
}

void Dispatcher::RequestLeases(std::vector<WaitingRequests::LeaseRequest> requests) {
  if (requests.empty()) {
    return;
  }
  HF_CHECK(leases_ != nullptr, "an agent without a region has no leased pools");
  lease_runner_.Post([this, requests = std::move(requests)] {
    for (const WaitingRequests::LeaseRequest& request : requests) {
      leases_->RequestFirstLease(request.pool, request.cost, [this, pool = request.pool] {
        Post([this, pool](BootTime now) { OnLeaseSettled(pool, now); });
      });
    }
    lease_runner_.Touch(*leases_);
  });
}

void Dispatcher::OnLeaseSettled(const std::string& pool, BootTime now) {
  waiting_.OnLeaseSettled(pool);
  // A pool that others have leased entirely gives this agent nothing, but must not keep it unready.
  // A valid lease alone proves nothing, because its renewal may be older than this request.
  kept_.OnLeaseSettled(
      pool, /*is_answered=*/!renewals_failing_ && now < leases_->validity().LeasesUntil());
}

void Dispatcher::OnReply(client::AttemptId attempt, const client::Reply& reply, BootTime now) {
  auto sent = sent_.extract(attempt);
  if (sent.empty()) {
    return;
  }
  expects_service_ = true;
  const CentralTakes::Command& command = sent.mapped().command;
  if (command.probe.has_value()) {
    return waiting_.takes().OnResponse(command.id, {}, now);
  }
  Result<TakeResponse> response =
      DecodeTakeResponse(std::get<client::RawReply>(reply).body, command.lines);
  if (!response.ok()) {
    return waiting_.takes().OnFailure(command.id, response.error(), now);
  }
  router_.OnTakeResponse(command.lines, response->definitions, now);
  waiting_.takes().OnResponse(command.id, std::move(response->results), now);
}

void Dispatcher::OnFailure(client::AttemptId attempt, const client::Failure& failure,
                           BootTime now) {
  auto sent = sent_.extract(attempt);
  if (sent.empty()) {
    return;
  }
  const SentTake& take = sent.mapped();
  const CentralTakes::Command& command = take.command;
  const bool is_probe = command.probe.has_value();
  if (!is_probe && !outage_since_.has_value() && take_warnings_.Allow()) {
    log::Warning("a take for central pools has failed code={} error=\"{}\"",
                 ErrorCodeName(failure.error.code), failure.error.message);
  }
  Error error = failure.error;
  if (failure.kind == client::FailureKind::kUnknown) {
    error.code = ErrorCode::kUnknownOutcome;
  }
  if (!failure.is_connecting &&
      (error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome)) {
    runner_.shared().endpoints.Failed(take.endpoint, now);
  }
  waiting_.takes().OnFailure(command.id, error, now);
}

}  // namespace holdfast::agent
