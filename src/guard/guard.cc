// The guard's main loop. It accepts connections, decides whether each write may be forwarded,
// stores new tokens on a second thread, and serves metrics.
#include "guard/guard.h"

#include <list>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "common/metrics/metric_families.h"
#include "common/net/descriptors.h"
#include "common/net/listen.h"
#include "common/storage/posix_file_system.h"
#include "guard/fence_log.h"
#include "guard/guarded_lock.h"
#include "guard/proxy_connection.h"
#include "guard/required_lock.h"
#include "guard/routes.h"

namespace holdfast::guard {
namespace {

constexpr Duration kSweepInterval = Millis(20);
constexpr Duration kDisconnectCheckInterval = Seconds(1);
constexpr Duration kShutdownTimeout = Seconds(5);
constexpr Duration kStoreRetryDelay = Millis(250);
constexpr std::size_t kGuardDescriptorReserve = 64;

Result<Upstream> ParseUpstream(const GuardOptions& options) {
  const std::string url = Lower(Trim(options.upstream));
  std::string_view rest = url;
  rest.remove_prefix(rest.starts_with("http://") ? 7 : 0);
  const std::string authority(CutAt(rest, '/'));
  const std::string address = net::HasPort(authority) ? authority : authority + ":80";
  const std::string host = address.substr(0, address.rfind(':'));
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  if (host.empty() || !rest.empty() ||
      host.find_first_of(bracketed ? "@?# " : "@?# :") != std::string::npos) {
    return InvalidArgument("upstream", "http://HOST[:PORT]",
                           url.starts_with("https:")
                               ? "the guard supports only plain HTTP to the upstream: run it next "
                                 "to the upstream service"
                               : "the upstream must be a host and a port, without a path");
  }
  return Upstream{authority, bracketed ? host.substr(1, host.size() - 2) : host,
                  address.substr(host.size() + 1), options.upstream_limit};
}

Status CheckOptions(const GuardOptions& options) {
  if (options.upstream.empty() && options.control.empty()) {
    return InvalidArgument("upstream", "http://HOST[:PORT]",
                           "the guard needs --upstream, or --control if it only serves checks");
  }
  if (!net::HasPort(options.listen) ||
      (!options.control.empty() && !net::HasPort(options.control))) {
    return InvalidArgument(net::HasPort(options.listen) ? "control" : "listen", "HOST:PORT",
                           "the address has no port");
  }
  HF_RETURN_IF_ERROR(net::CheckOpenListener("listen", options.listen, options.insecure));
  HF_RETURN_IF_ERROR(net::CheckOpenListener("control", options.control, options.insecure));
  if (options.upstream_limit < Millis(100) || options.upstream_limit > Seconds(3600)) {
    return InvalidArgument("upstream-limit", "100ms to 1h",
                           "the upstream time limit is out of range");
  }
  if (options.connections_max == 0 || options.locks_max == 0) {
    return InvalidArgument(options.locks_max == 0 ? "max-locks" : "max-connections", "at least 1",
                           "a limit of 0 would reject every write");
  }
  if (options.header.empty() ||
      Lower(options.header).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") !=
          std::string::npos) {
    return InvalidArgument("header", "letters, digits, - and _", "the header name is not valid");
  }
  return {};
}

// Returns the response to a request for which RequiredLock failed.
Problem RoutingProblem(const Error& error) {
  if (error.code == ErrorCode::kNotFound) {
    return {403, "NO_ROUTE", error.message};
  }
  if (error.code == ErrorCode::kPermissionDenied) {
    return {403, "MULTIPLE_LOCKS", error.message};
  }
  return {400, "BAD_REQUEST", error.message};
}

class Guard final : public AdmissionController {
 public:
  Guard(const GuardOptions& options, Routes routes, FenceLog& log, RecoveredState recovered)
      : options_(options),
        routes_(std::move(routes)),
        log_(log),
        sequencer_(std::move(recovered.tokens), EventLoop::Now() + recovered.drain_time) {}

  // Returns the bound address. A null `upstream` selects the control listener.
  Result<std::string> Listen(const std::string& address, const Upstream* upstream);
  Status Run(const std::stop_token& stop);

  Task<Admission> Admit(const std::string& method, const std::string& target,
                        const MessageHead& head, AsyncSocket& client) override;
  void FinishWrite(const std::string& lock, std::optional<BootTime> unacknowledged_since) override;
  BootTime ContendedSince(const std::string& lock) const override {
    return sequencer_.ContendedSince(lock);
  }
  std::string Metrics() const override;
  Status CheckReady() const override {
    const std::string why = UnavailableReason("");
    return why.empty() ? Status() : Status(UnavailableError(why));
  }

 private:
  enum class WaitResult { kAdmitted, kSuperseded, kCancelled };
  struct Waiter {
    Promise<WaitResult> result;
    std::string lock;
    AsyncSocket* client = nullptr;
    // The client is next checked for a disconnect at this time.
    BootTime check_at{};
  };

  void CancelWaiters(BootTime now);
  Task<> Sweep(const std::stop_token& stop);
  Task<> StoreTokens();
  void ApplyDecisions();
  void RecordStoreFailure(const Error& error);
  // Returns why writes currently get status 503, or `fallback`.
  std::string UnavailableReason(const char* fallback) const;
  Admission Refuse(Problem problem);
  Admission Refuse(const FenceCheck& check);

  const GuardOptions& options_;
  const Routes routes_;
  FenceLog& log_;
  WriteSequencer sequencer_;
  WriteSequencer::WriteId last_write_id_ = 0;
  std::map<WriteSequencer::WriteId, Waiter> waiting_;
  std::vector<Fence> to_store_;
  bool storing_ = false;
  bool stopping_ = false;
  Status fatal_error_;  // A disk error here stops the guard.
  // This says why tokens cannot be stored at present. It is empty while they can.
  std::string store_failure_;
  std::uint64_t store_failures_ = 0;
  log::Throttle store_failure_log_;
  std::map<std::string, std::uint64_t> writes_ = {{"ACCEPTED", 0},
                                                  {"FENCE_STALE", 0},
                                                  {"FENCE_MISSING", 0},
                                                  {"FENCE_MALFORMED", 0},
                                                  {"FENCE_OTHER_LOCK", 0}};
  std::uint64_t unacknowledged_writes_ = 0;
  std::uint64_t refused_connections_ = 0;
  BootTime next_warning_at_{};
  std::list<net::ConnectionLimiter> limiters_;
  const std::unique_ptr<EventLoop> loop_ = EventLoop::Create();
  // These have one element for each listener.
  std::array<http::SiteRules, 2> site_rules_;
  std::array<std::list<ProxyConnection>, 2> connections_;
  TaskGroup tasks_;
};

Result<std::string> Guard::Listen(const std::string& address, const Upstream* upstream) {
  const bool is_proxy = upstream != nullptr;
  std::list<ProxyConnection>& connections = connections_.at(is_proxy ? 0 : 1);
  const net::ConnectionLimiter& limiter = limiters_.emplace_back(net::ConnectionLimiter::Options{
      .listener = is_proxy ? "proxy" : "control",
      .priority = is_proxy ? net::Priority::kLow : net::Priority::kHigh,
      .max_connections = options_.connections_max,
      .descriptors_per_connection = is_proxy ? 2U : 1U,
      .count_open = [&connections] { return connections.size(); },
      .close_idle =
          [&connections] { return connections.remove_if(std::mem_fn(&ProxyConnection::done)) > 0; },
      .refusal =
          [this](const std::string& reason) {
            ++refused_connections_;
            return ConnectionRefusal(reason);
          }});
  http::SiteRules& site_rules = site_rules_.at(is_proxy ? 0 : 1);
  site_rules = {.route = http::SiteRules::Route::kForProxies,
                .is_loopback = net::IsLoopback(address)};
  const auto serve = [this, upstream, &connections, &limiter,
                      &site_rules](std::unique_ptr<AsyncSocket> socket) {
    connections.emplace_back(*loop_, *this, upstream, limiter, site_rules, std::move(socket));
  };
  HF_ASSIGN_OR_RETURN(site_rules.port, loop_->Listen(address, limiter, serve));
  return net::WithPort(address, site_rules.port);
}

Status Guard::Run(const std::stop_token& stop) {
  loop_->Run(Sweep(stop));
  // If writes are still running, the drain time that Open recorded must stay in effect.
  if (!fatal_error_.ok() || storing_ || sequencer_.running() > 0) {
    return fatal_error_;
  }
  Status closed = log_.Close(std::max(sequencer_.drained_at() - EventLoop::Now(), Duration{}));
  if (closed.ok() || log_.is_broken()) {
    return closed;
  }
  log::Warning(
      "cannot record the clean shutdown, so the next start will wait as it does after a crash "
      "error=\"{}\"",
      closed.error().message);
  return {};
}

Task<> Guard::Sweep(const std::stop_token& stop) {
  for (BootTime end = BootTime::max(); fatal_error_.ok();) {
    co_await loop_->Sleep(kSweepInterval);
    const BootTime now = EventLoop::Now();
    if (stop.stop_requested() && !std::exchange(stopping_, true)) {
      end = now + kShutdownTimeout;
    }
    CancelWaiters(now);
    if (now >= end ||
        (stopping_ && sequencer_.running() == 0 && (!storing_ || !store_failure_.empty()))) {
      break;
    }
    sequencer_.Advance(now);
    ApplyDecisions();
    for (std::list<ProxyConnection>& connections : connections_) {
      connections.remove_if(std::mem_fn(&ProxyConnection::done));
      for (ProxyConnection& connection : connections) {
        connection.Sweep(now);
      }
    }
  }
  co_return Done();
}

// Cancels the waiting writes that cannot succeed or whose client has disconnected. Otherwise
// clients that time out and retry would use up all connections.
void Guard::CancelWaiters(BootTime now) {
  std::vector<Promise<WaitResult>> cancelled;
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    Waiter& waiter = at->second;
    const bool is_check_due = now >= waiter.check_at;
    waiter.check_at = is_check_due ? now + kDisconnectCheckInterval : waiter.check_at;
    if (stopping_ || !store_failure_.empty() || (is_check_due && waiter.client->HasPeerClosed())) {
      sequencer_.Cancel(at->first, waiter.lock);
      cancelled.push_back(waiter.result);
      at = waiting_.erase(at);
    } else {
      ++at;
    }
  }
  for (const Promise<WaitResult>& result : cancelled) {
    result.Keep(WaitResult::kCancelled);
  }
}

// Tokens that arrive during one sync share the next one.
Task<> Guard::StoreTokens() {
  HF_CHECK(!storing_, "one task at a time writes the log");
  storing_ = true;
  std::vector<Fence> fences;
  while (!fences.empty() || !to_store_.empty()) {
    if (fences.empty()) {  // Otherwise this is a retry, which must have the same fences.
      fences.swap(to_store_);
    }
    const Task<Status> writing =
        loop_->RunInBackground([this, fences] { return log_.Add(fences); });
    const Status stored = co_await writing;
    if (log_.is_broken()) {
      fatal_error_ = stored;
      co_return Done();
    }
    if (!stored.ok()) {
      RecordStoreFailure(stored.error());
      co_await loop_->Sleep(kStoreRetryDelay);
      continue;
    }
    if (!std::exchange(store_failure_, "").empty()) {
      log::Info("tokens can be stored again");
    }
    for (const Fence& fence : fences) {
      sequencer_.OnStored(fence, EventLoop::Now());
    }
    fences.clear();
    ApplyDecisions();
  }
  storing_ = false;
  co_return Done();
}

void Guard::RecordStoreFailure(const Error& error) {
  store_failure_ = error.message;
  ++store_failures_;
  if (store_failure_log_.Allow()) {
    log::Error(
        "cannot store tokens; writes with a new token are rejected until storing succeeds "
        "error=\"{}\"",
        error.message);
  }
}

std::string Guard::UnavailableReason(const char* fallback) const {
  if (stopping_) {
    return "the guard is stopping";
  }
  return store_failure_.empty() ? fallback : "a new token cannot be stored: " + store_failure_;
}

void Guard::ApplyDecisions() {
  const WriteSequencer::Decisions decisions = sequencer_.TakeDecisions();
  to_store_.insert(to_store_.end(), decisions.to_store.begin(), decisions.to_store.end());
  if (!storing_ && !to_store_.empty()) {
    tasks_.Add(StoreTokens());
  }
  for (const bool admitted : {false, true}) {
    for (const WriteSequencer::WriteId id : admitted ? decisions.admitted : decisions.superseded) {
      const auto waiter = waiting_.extract(id);
      HF_CHECK(!waiter.empty(), "each waiting write is decided once");
      waiter.mapped().result.Keep(admitted ? WaitResult::kAdmitted : WaitResult::kSuperseded);
    }
  }
}

Task<Admission> Guard::Admit(const std::string& method, const std::string& target,
                             const MessageHead& head, AsyncSocket& client) {
  const Result<GuardedLock> required = RequiredLock(routes_, method, target, head);
  if (!required.ok()) {
    co_return Refuse(RoutingProblem(required.error()));
  }
  if (required->key.empty()) {
    co_return Admission();
  }
  FenceCheck check =
      CheckFenceHeader(head.Field(options_.header), *required,
                       [this](const std::string& name) { return sequencer_.HighestToken(name); });
  if (check.verdict != FenceVerdict::kAccepted) {
    co_return Refuse(check);
  }
  if (stopping_ || (!store_failure_.empty() && check.offered.token > check.highest.token) ||
      (check.highest.token == 0 && sequencer_.locks() >= options_.locks_max)) {
    co_return Refuse(
        Problem{503, "UNAVAILABLE",
                UnavailableReason("the guard has reached its limit of locks: raise --max-locks")});
  }
  const std::string lock = StoredNameOfKey(required->key);
  if (!sequencer_.Submit(++last_write_id_, {check.offered.token, lock}, EventLoop::Now())) {
    waiting_[last_write_id_] = {{}, lock, &client, EventLoop::Now() + kDisconnectCheckInterval};
    const Task<WaitResult> decision = waiting_[last_write_id_].result.Wait();
    ApplyDecisions();
    const WaitResult result = co_await decision;
    if (result == WaitResult::kCancelled) {
      co_return Refuse(
          Problem{503, "UNAVAILABLE",
                  UnavailableReason("the client disconnected while its write was waiting")});
    }
    if (result == WaitResult::kSuperseded) {
      check.verdict = FenceVerdict::kStale;
      check.highest.token = sequencer_.HighestToken(lock);
      co_return Refuse(check);
    }
  }
  ++writes_["ACCEPTED"];
  co_return Admission{.lock = lock};
}

Admission Guard::Refuse(const FenceCheck& check) {
  HF_CHECK(check.verdict != FenceVerdict::kAccepted, "an accepted write is not refused");
  // The index is the FenceVerdict.
  constexpr std::array kStatuses = {200, 428, 400, 403, 409};
  std::string detail = check.Explanation();
  if (check.verdict == FenceVerdict::kMissing) {
    detail += ", in the header " + options_.header;
  } else if (check.verdict == FenceVerdict::kOtherLock && options_.routes.empty()) {
    detail += ": without --route, the lock's name must equal the request's path";
  } else if (check.verdict == FenceVerdict::kStale && EventLoop::Now() >= next_warning_at_) {
    next_warning_at_ = EventLoop::Now() + Seconds(1);
    log::Warning("refused a write with a stale token token={} highest={} lock={}",
                 check.offered.token, check.highest.token,
                 LockNameOfKey(KeyOfLockName(check.offered.lock)));
  }
  return Refuse(Problem{kStatuses.at(static_cast<std::size_t>(check.verdict)),
                        FenceVerdictName(check.verdict), detail, check});
}

Admission Guard::Refuse(Problem problem) {
  ++writes_[problem.code];
  return {std::move(problem)};
}

void Guard::FinishWrite(const std::string& lock, std::optional<BootTime> unacknowledged_since) {
  unacknowledged_writes_ += unacknowledged_since.has_value() ? 1 : 0;
  sequencer_.FinishWrite(lock,
                         unacknowledged_since.has_value()
                             ? *unacknowledged_since + options_.upstream_limit
                             : BootTime(),
                         EventLoop::Now());
  ApplyDecisions();
}

std::string Guard::Metrics() const {
  metrics::MetricFamilies families;
  families.Open("holdfast_guard_writes_total", metrics::MetricFamilies::Type::Counter,
                "Number of writes, by verdict: ACCEPTED, or the code of the refusal.");
  for (const auto& [verdict, count] : writes_) {
    families.Add({{"verdict", verdict}}, static_cast<double>(count));
  }
  families.Counter("holdfast_guard_unanswered_total",
                   "Number of writes that the upstream did not confirm as finished. Each counts as "
                   "running until --upstream-limit has passed.",
                   unacknowledged_writes_);
  families.Counter("holdfast_guard_turned_away_total",
                   "Number of connections that were refused, at --max-connections or for lack of "
                   "file descriptors.",
                   refused_connections_);
  families.Counter("holdfast_guard_store_failures_total",
                   "Number of failed attempts to store tokens, for example on a full disk.",
                   store_failures_);
  families.Gauge("holdfast_guard_running", "Number of writes that the upstream is processing now.",
                 sequencer_.running());
  families.Gauge(
      "holdfast_guard_waiting",
      "Number of writes with a newer token that are waiting to be forwarded to the upstream.",
      waiting_.size());
  families.Gauge("holdfast_guard_locks",
                 "Number of locks whose highest token the guard has stored.", sequencer_.locks());
  families.Gauge("holdfast_guard_locks_max", "Number of locks at which the guard refuses new ones.",
                 options_.locks_max);
  return families.Text() + net::ConnectionLimiter::Metrics("holdfast_guard_");
}

}  // namespace

Status RunGuard(const GuardOptions& options, const std::stop_token& stop) {
  HF_RETURN_IF_ERROR(CheckOptions(options));
  HF_RETURN_IF_ERROR(net::ReserveDescriptors(kGuardDescriptorReserve));
  HF_ASSIGN_OR_RETURN(const Upstream upstream,
                      options.upstream.empty() ? Upstream() : ParseUpstream(options));
  HF_ASSIGN_OR_RETURN(Routes routes, Routes::Parse(options.routes));
  storage::PosixFileSystem files;
  FenceLog fences(files, options.data_directory);
  HF_ASSIGN_OR_RETURN(RecoveredState recovered, fences.Open(upstream.limit));
  const Duration drain_time = recovered.drain_time;
  const std::size_t locks = recovered.tokens.size();
  Guard guard(options, std::move(routes), fences, std::move(recovered));
  const Result<std::string> off = std::string("off");
  const auto listen = options.upstream.empty() ? off : guard.Listen(options.listen, &upstream);
  const auto control = !listen.ok()              ? listen
                       : options.control.empty() ? off
                                                 : guard.Listen(options.control, nullptr);
  if (!control.ok()) {
    const Status closed = fences.Close(drain_time);
    return closed.ok() ? control.error() : closed;
  }
  if (drain_time > Duration{}) {
    log::Warning(
        "writes from before the restart may still be running, so writes with newer tokens are "
        "delayed wait_ms={}",
        ToMillis(drain_time));
  }
  log::Info("guard is ready listen={} control={} data_dir={} locks={}", *listen, *control,
            options.data_directory, locks);
  return guard.Run(stop);
}

}  // namespace holdfast::guard
