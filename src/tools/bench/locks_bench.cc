#include "tools/bench/locks_bench.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/net/descriptors.h"
#include "tools/bench/grpc_link.h"
#include "tools/bench/hold_keeper.h"
#include "tools/bench/http_load.h"
#include "tools/bench/link_driver.h"
#include "tools/bench/pair_runner.h"
#include "tools/bench/schedule.h"

namespace holdfast::bench {
namespace {

constexpr Duration kPollAtMost = Millis(50);
constexpr Duration kDrainTimeout = Seconds(10);
constexpr Duration kHoldTimeout = Seconds(120);

Status ValidateShares(const LocksBenchOptions& options) {
  for (const auto& [name, share] :
       {std::pair("impatient", options.impatient), std::pair("abandoned", options.abandoned)}) {
    if (!(share >= 0 && share <= 1)) {
      return InvalidArgument(name, "a share from 0 to 1", "the share must be from 0 to 1");
    }
  }
  if (options.impatient > 0 &&
      (options.mode == LoadMode::kUnary || options.request_ids == RequestIds::kNone)) {
    return InvalidArgument("impatient", "with streams and request ids",
                           "cancelling waits needs streams and request IDs");
  }
  return {};
}

Status ValidateMode(const LocksBenchOptions& options) {
  const bool streams = options.mode == LoadMode::kStream || options.mode == LoadMode::kShared;
  if (options.unbounded && (!streams || options.rate == 0)) {
    return InvalidArgument("unbounded", "with streams and a rate",
                           "an unbounded load needs streams and an open loop");
  }
  if (options.plain_sockets) {
    if (options.mode == LoadMode::kUnary || options.tls.has_value() || !options.token.empty()) {
      return InvalidArgument("plain_sockets", "streams or HTTP, without TLS and tokens",
                             "plain sockets support neither unary calls, nor TLS, nor tokens");
    }
    return {};
  }
  if (options.mode != LoadMode::kHttp) {
    if (!streams && (options.tls.has_value() || !options.token.empty())) {
      return InvalidArgument("tls", "a mode other than unary",
                             "the benchmark's unary calls support neither TLS nor bearer tokens");
    }
    if (options.tls.has_value() && options.tls->ca.empty()) {
      return InvalidArgument("ca", "a PEM file", "the benchmark's streams need a CA for TLS");
    }
    return {};
  }
  for (const auto& [name, is_set] :
       {std::pair("rate", options.rate > 0), std::pair("resources", options.resources > 0),
        std::pair("choice", options.choice != ResourceChoice::kOwn),
        std::pair("wait", options.wait > Duration(0)), std::pair("renewals", options.renewals > 0),
        std::pair("holds", options.holds > 0), std::pair("impatient", options.impatient > 0),
        std::pair("abandoned", options.abandoned > 0)}) {
    if (is_set) {
      return InvalidArgument(name, "a mode other than http",
                             "over HTTP, the benchmark runs only a closed loop of plain pairs");
    }
  }
  return {};
}

Status Validate(const LocksBenchOptions& options) {
  if (options.endpoints.empty()) {
    return InvalidArgument("endpoints", "at least one HOST:PORT", "no endpoint was given");
  }
  if (options.concurrency < 1 || options.concurrency > 10'000) {
    return InvalidArgument("concurrency", "1..10000", "the number of connections is out of range");
  }
  if (options.duration < Millis(100) || options.warm_up < Duration(0)) {
    return InvalidArgument("duration", "at least 100 ms, and no negative warm-up",
                           "the duration or the warm-up is out of range");
  }
  if (!(options.rate >= 0 && options.rate <= 1e7)) {
    return InvalidArgument("rate", "0..10000000 pairs per second", "the rate is out of range");
  }
  if (options.resources > 100'000'000) {
    return InvalidArgument("resources", "at most 100000000", "too many resources");
  }
  if (options.renewals < 0 || options.holds < 0) {
    return InvalidArgument(options.renewals < 0 ? "renewals" : "holds", "not negative",
                           "the number must not be negative");
  }
  if (options.ttl <= Duration(0) || options.wait < Duration(0)) {
    return InvalidArgument(options.wait < Duration(0) ? "wait" : "ttl", "positive",
                           "the TTL must be positive, and the wait must not be negative");
  }
  const Status shares = ValidateShares(options);
  return shares.ok() ? ValidateMode(options) : shares;
}

// The links, and the loop that serves them.
class Load {
 public:
  explicit Load(const LocksBenchOptions& options)
      : options_(options), keeper_(options), driver_(MakeLinkDriver(options)) {}
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  Status Connect() {
    const LoadTime deadline = LoadClock::now() + options_.connect_timeout;
    // The runner is built when the time at which the load begins is known; until then nothing is
    // sent.
    const int links = options_.mode == LoadMode::kShared ? 1 : options_.concurrency;
    for (int i = 0; i < links; ++i) {
      worker_links_.push_back(driver_->AddLink(LinkUse::kPairs, relay_));
    }
    if (options_.holds > 0) {
      keeper_.Use(driver_->AddLink(LinkUse::kHolds, keeper_));
    }
    if (options_.impatient > 0) {
      cancel_link_ = driver_->AddLink(LinkUse::kCancels, relay_);
    }
    return driver_->Open(deadline);
  }

  Status TakeHolds() {
    const LoadTime deadline = LoadClock::now() + kHoldTimeout;
    while (options_.holds > 0 && !keeper_.Full()) {
      const LoadTime now = LoadClock::now();
      if (keeper_.fatal()) {
        return *keeper_.fatal();
      }
      if (now > deadline) {
        return Error{ErrorCode::kDeadlineExceeded,
                     "the background leases could not all be acquired within 120 s",
                     {},
                     {}};
      }
      keeper_.Turn(now);
      driver_->Poll(now, now + kPollAtMost);
    }
    return {};
  }

  Result<BenchReport> Run() {
    const LoadTime begin = LoadClock::now();
    if (options_.on_begin) {
      options_.on_begin(begin);
    }
    Recorder recorder(RecorderOf(options_, begin));
    Schedule schedule(begin, options_.rate);
    PairRunner runner(options_, &recorder, &schedule);
    relay_.runner = &runner;
    keeper_.Record(&recorder);
    for (Link* link : worker_links_) {
      runner.AddWorkers(link, options_.mode == LoadMode::kShared ? options_.concurrency : 1);
    }
    runner.SendCancelsOn(cancel_link_);
    if (schedule.open_loop()) {
      driver_->Pace(schedule);
    }
    const Status ran = Loop(runner, recorder);
    const std::uint64_t backlog = schedule.Backlog(recorder.end());
    const std::uint64_t unanswered = runner.Unanswered();
    driver_->Stop();
    relay_.runner = nullptr;
    if (!ran.ok()) {
      return ran.error();
    }
    return BenchReport{.options = options_,
                       .load = recorder.Finish(),
                       .backlog = backlog,
                       .unanswered = unanswered};
  }

 private:
  // Links need an owner when they are made, which is before the runner exists.
  struct Relay final : LinkOwner {
    PairRunner* runner = nullptr;

    void FillOperation(std::uint64_t tag, v1::Operation& operation) override {
      runner->FillOperation(tag, operation);
    }
    void OnResult(const v1::OperationResult& result, LoadTime now) override {
      runner->OnResult(result, now);
    }
    void OnLost(const Error& error, LoadTime now) override {
      if (runner != nullptr) {
        runner->OnLost(error, now);
      }
    }
    void OnReopened(Link& link) override {
      if (runner != nullptr) {
        runner->OnReopened(link);
      }
    }
  };

  Status Loop(PairRunner& runner, Recorder& recorder) {
    for (;;) {
      const LoadTime now = LoadClock::now();
      recorder.Advance(now);
      if (runner.fatal() || keeper_.fatal()) {
        return runner.fatal() ? *runner.fatal() : *keeper_.fatal();
      }
      if (recorder.Over(now)) {
        if (runner.Drained()) {
          keeper_.ReleaseAll();
        }
        const bool drained = runner.Drained() && (options_.holds == 0 || keeper_.Empty());
        if (drained || now > recorder.end() + kDrainTimeout) {
          return {};
        }
      }
      runner.Turn(now);
      if (options_.holds > 0) {
        keeper_.Turn(now);
      }
      const std::optional<LoadTime> next = runner.NextTurn();
      driver_->Poll(now, std::min(now + kPollAtMost, next.value_or(LoadTime::max())));
    }
  }

  const LocksBenchOptions& options_;
  Relay relay_;
  HoldKeeper keeper_;
  const std::unique_ptr<LinkDriver> driver_;
  std::vector<Link*> worker_links_;
  Link* cancel_link_ = nullptr;
};

}  // namespace

const char* LoadModeName(LoadMode mode) {
  switch (mode) {
    case LoadMode::kStream:
      return "stream";
    case LoadMode::kUnary:
      return "unary";
    case LoadMode::kShared:
      return "shared";
    case LoadMode::kHttp:
      return "http";
  }
  return "unknown";
}

Result<BenchReport> RunLocksBench(const LocksBenchOptions& options) {
  if (Status valid = Validate(options); !valid.ok()) {
    return valid.error();
  }
  const int connections = options.mode == LoadMode::kShared ? 1 : options.concurrency;
  if (Status fits = net::RequireDescriptors(static_cast<std::size_t>(connections)); !fits.ok()) {
    return fits.error();
  }
  if (options.mode == LoadMode::kHttp && !options.plain_sockets) {
    return RunHttpLoad(options);
  }
  Load load(options);
  if (Status connected = load.Connect(); !connected.ok()) {
    return connected.error();
  }
  if (Status held = load.TakeHolds(); !held.ok()) {
    return held.error();
  }
  return load.Run();
}

}  // namespace holdfast::bench
