#include "guard/guard.h"

#include <list>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"
#include "common/base/text.h"
#include "common/metrics/metric_families.h"
#include "common/net/descriptors.h"
#include "common/net/listen.h"
#include "common/storage/posix_file_system.h"
#include "guard/fence_log.h"
#include "guard/passage.h"
#include "guard/required_lock.h"
#include "guard/routes.h"

namespace holdfast::fence {
namespace {

constexpr Duration kSweepEvery = Millis(20);
constexpr Duration kLookEvery = Seconds(1);
constexpr Duration kStopWithin = Seconds(5);
constexpr Duration kStoreRetryDelay = Millis(250);
constexpr std::size_t kGuardDescriptorReserve = 64;

Result<Upstream> UpstreamOf(const GuardOptions& options) {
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
                               ? "the guard speaks plain HTTP: put it beside the service"
                               : "the upstream is a host and a port, without a path");
  }
  return Upstream{authority, bracketed ? host.substr(1, host.size() - 2) : host,
                  address.substr(host.size() + 1), options.upstream_limit};
}

Status CheckOptions(const GuardOptions& options) {
  if (options.upstream.empty() && options.control.empty()) {
    return InvalidArgument("upstream", "http://HOST[:PORT]",
                           "the guard needs --upstream, or --control for checks alone");
  }
  if (!net::HasPort(options.listen) ||
      (!options.control.empty() && !net::HasPort(options.control))) {
    return InvalidArgument(net::HasPort(options.listen) ? "control" : "listen", "HOST:PORT",
                           "the address has no port");
  }
  if (options.upstream_limit < Millis(100) || options.upstream_limit > Seconds(3600)) {
    return InvalidArgument("upstream-limit", "100ms to 1h", "the limit is out of range");
  }
  if (options.connections_max == 0 || options.locks_max == 0) {
    return InvalidArgument(options.locks_max == 0 ? "max-locks" : "max-connections", "at least 1",
                           "with 0 nothing would pass");
  }
  if (options.header.empty() ||
      Lower(options.header).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") !=
          std::string::npos) {
    return InvalidArgument("header", "letters, digits, - and _",
                           "that is not the name of a header");
  }
  return {};
}

// The response to a request for which RequiredLock has failed.
Problem ProblemOfPaths(const Error& error) {
  if (error.code == ErrorCode::kNotFound) {
    return {403, "NO_ROUTE", error.message};
  }
  if (error.code == ErrorCode::kPermissionDenied) {
    return {403, "MULTIPLE_LOCKS", error.message};
  }
  return {400, "BAD_REQUEST", error.message};
}

class Guard final : public Keeper {
 public:
  Guard(const GuardOptions& options, Routes routes, FenceLog& log, Remembered remembered)
      : options_(options),
        routes_(std::move(routes)),
        log_(log),
        gate_(std::move(remembered.tokens), EventLoop::Now() + remembered.unanswered) {}

  // The address that it has.
  Result<std::string> Listen(const std::string& address, const Upstream* upstream);
  Status Run(const std::stop_token& stop);

  Task<Admission> Admit(const std::string& method, const std::string& target, const Head& head,
                        Wire& client) override;
  void Leave(const std::string& lock, std::optional<BootTime> unanswered_since) override;
  BootTime WantedSince(const std::string& lock) const override { return gate_.WantedSince(lock); }
  std::string Metrics() const override;
  Status CheckReady() const override {
    const std::string why = WhyUnavailable("");
    return why.empty() ? Status() : Status(UnavailableError(why));
  }

 private:
  enum class Fate { kPassed, kOvertaken, kSentAway };
  struct Waiter {
    Promise<Fate> fate;
    std::string lock;
    Wire* client = nullptr;
    BootTime look_at{};  // whether it is still there
  };

  void SendAwayWaiters(BootTime now);
  Task<> Sweep(const std::stop_token& stop);
  Task<> Store();
  void CarryOut();
  void RecordStoreFailure(const Error& error);
  // Why writes are answered with 503 at present, or `otherwise`.
  std::string WhyUnavailable(const char* otherwise) const;
  Admission Refusal(Problem problem);
  Admission Refusal(const FenceCheck& check);

  const GuardOptions& options_;
  const Routes routes_;
  FenceLog& log_;
  Gate gate_;
  Gate::Ticket tickets_ = 0;
  std::map<Gate::Ticket, Waiter> waiting_;
  std::vector<Fence> to_store_;
  bool storing_ = false;
  bool stopping_ = false;
  Status disk_;  // an error ends the guard
  // Why tokens cannot be stored at present; empty while they can.
  std::string store_failure_;
  std::uint64_t store_failures_ = 0;
  log::Throttle store_failure_log_;
  std::map<std::string, std::uint64_t> writes_ = {{"ACCEPTED", 0},
                                                  {"FENCE_STALE", 0},
                                                  {"FENCE_MISSING", 0},
                                                  {"FENCE_MALFORMED", 0},
                                                  {"FENCE_OTHER_LOCK", 0}};
  std::uint64_t unanswered_ = 0;
  std::uint64_t turned_away_ = 0;
  BootTime warn_from_{};
  std::list<net::ConnectionLimiter> limiters_;
  const std::unique_ptr<EventLoop> loop_ = EventLoop::Make();
  std::array<std::list<Passage>, 2> passages_;  // of each listener
  TaskGroup tasks_;
};

Result<std::string> Guard::Listen(const std::string& address, const Upstream* upstream) {
  const bool is_proxy = upstream != nullptr;
  std::list<Passage>& passages = passages_.at(is_proxy ? 0 : 1);
  const net::ConnectionLimiter& limiter = limiters_.emplace_back(net::ConnectionLimiter::Options{
      .listener = is_proxy ? "proxy" : "control",
      .priority = is_proxy ? net::Priority::kLow : net::Priority::kHigh,
      .max_connections = options_.connections_max,
      .descriptors_per_connection = is_proxy ? 2U : 1U,
      .count_open = [&passages] { return passages.size(); },
      .close_idle = [&passages] { return passages.remove_if(std::mem_fn(&Passage::done)) > 0; },
      .refusal =
          [this](const std::string& reason) {
            ++turned_away_;
            return ConnectionRefusal(reason);
          }});
  const Result<int> port = loop_->Listen(
      address, limiter, [this, upstream, &passages, &limiter](std::unique_ptr<Wire> wire) {
        passages.emplace_back(*loop_, *this, upstream, limiter, std::move(wire));
      });
  return port.ok() ? Result<std::string>(net::WithPort(address, *port)) : port.error();
}

Status Guard::Run(const std::stop_token& stop) {
  loop_->Run(Sweep(stop));
  // If writes are still under way the file says so already.
  if (!disk_.ok() || storing_ || gate_.running() > 0) {
    return disk_;
  }
  Status closed = log_.Close(std::max(gate_.quiet_at() - EventLoop::Now(), Duration{}));
  if (closed.ok() || log_.is_broken()) {
    return closed;
  }
  log::Warning(
      "cannot record the clean stop, so the next start waits as after a crash error=\"{}\"",
      closed.error().message);
  return {};
}

Task<> Guard::Sweep(const std::stop_token& stop) {
  for (BootTime end = BootTime::max(); disk_.ok();) {
    co_await loop_->Pause(kSweepEvery);
    const BootTime now = EventLoop::Now();
    if (stop.stop_requested() && !std::exchange(stopping_, true)) {
      end = now + kStopWithin;
    }
    SendAwayWaiters(now);
    if (now >= end ||
        (stopping_ && gate_.running() == 0 && (!storing_ || !store_failure_.empty()))) {
      break;
    }
    gate_.Advance(now);
    CarryOut();
    for (std::list<Passage>& passages : passages_) {
      passages.remove_if(std::mem_fn(&Passage::done));
      for (Passage& passage : passages) {
        passage.Sweep(now);
      }
    }
  }
  co_return Done();
}

// Clients that give up and try again would take all connections.
void Guard::SendAwayWaiters(BootTime now) {
  std::vector<Promise<Fate>> sent_away;
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    Waiter& waiter = at->second;
    const bool looks = now >= waiter.look_at;
    waiter.look_at = looks ? now + kLookEvery : waiter.look_at;
    if (stopping_ || !store_failure_.empty() || (looks && waiter.client->HasGone())) {
      gate_.Withdraw(at->first, waiter.lock);
      sent_away.push_back(waiter.fate);
      at = waiting_.erase(at);
    } else {
      ++at;
    }
  }
  for (const Promise<Fate>& fate : sent_away) {
    fate.Keep(Fate::kSentAway);
  }
}

// What comes during one sync shares the next.
Task<> Guard::Store() {
  storing_ = true;
  std::vector<Fence> fences;
  while (!fences.empty() || !to_store_.empty()) {
    if (fences.empty()) {  // Otherwise this is a retry, which must have the same fences.
      fences.swap(to_store_);
    }
    const Task<Status> writing = loop_->Aside([this, fences] { return log_.Add(fences); });
    const Status stored = co_await writing;
    if (log_.is_broken()) {
      disk_ = stored;
      co_return Done();
    }
    if (!stored.ok()) {
      RecordStoreFailure(stored.error());
      co_await loop_->Pause(kStoreRetryDelay);
      continue;
    }
    if (!std::exchange(store_failure_, "").empty()) {
      log::Info("tokens can be stored again");
    }
    for (const Fence& fence : fences) {
      gate_.Stored(fence, EventLoop::Now());
    }
    fences.clear();
    CarryOut();
  }
  storing_ = false;
  co_return Done();
}

void Guard::RecordStoreFailure(const Error& error) {
  store_failure_ = error.message;
  ++store_failures_;
  if (store_failure_log_.Allow()) {
    log::Error("tokens cannot be stored; refusing new ones until they can error=\"{}\"",
               error.message);
  }
}

std::string Guard::WhyUnavailable(const char* otherwise) const {
  if (stopping_) {
    return "the guard is stopping";
  }
  return store_failure_.empty() ? otherwise : "a new token cannot be stored: " + store_failure_;
}

void Guard::CarryOut() {
  const Gate::Decisions decisions = gate_.TakeDecisions();
  to_store_.insert(to_store_.end(), decisions.to_store.begin(), decisions.to_store.end());
  if (!storing_ && !to_store_.empty()) {
    tasks_.Add(Store());
  }
  for (const bool passed : {false, true}) {
    for (const Gate::Ticket ticket : passed ? decisions.passed : decisions.overtaken) {
      waiting_.extract(ticket).mapped().fate.Keep(passed ? Fate::kPassed : Fate::kOvertaken);
    }
  }
}

Task<Admission> Guard::Admit(const std::string& method, const std::string& target, const Head& head,
                             Wire& client) {
  Result<std::string> lock = RequiredLock(routes_, method, target, head);
  if (!lock.ok()) {
    co_return Refusal(ProblemOfPaths(lock.error()));
  }
  if (lock->empty()) {
    co_return Admission();
  }
  FenceCheck check = FenceCheck::Of(head.Field(options_.header), {gate_.Highest(*lock), *lock});
  if (check.verdict != FenceVerdict::kAccepted) {
    co_return Refusal(check);
  }
  if (stopping_ || (!store_failure_.empty() && check.offered.token > check.highest.token) ||
      (check.highest.token == 0 && gate_.locks() >= options_.locks_max)) {
    co_return Refusal(Problem{503, "UNAVAILABLE",
                              WhyUnavailable("the guard remembers --max-locks locks already")});
  }
  if (!gate_.Enter(++tickets_, check.offered, EventLoop::Now())) {
    waiting_[tickets_] = {{}, *lock, &client, EventLoop::Now() + kLookEvery};
    const Task<Fate> deciding = waiting_[tickets_].fate.Wait();
    CarryOut();
    const Fate fate = co_await deciding;
    if (fate == Fate::kSentAway) {
      co_return Refusal(
          Problem{503, "UNAVAILABLE", WhyUnavailable("the client has closed while it waited")});
    }
    if (fate == Fate::kOvertaken) {
      check.verdict = FenceVerdict::kStale;
      check.highest.token = gate_.Highest(*lock);
      co_return Refusal(check);
    }
  }
  ++writes_["ACCEPTED"];
  co_return Admission{.lock = std::move(*lock)};
}

Admission Guard::Refusal(const FenceCheck& check) {
  constexpr std::array kStatuses = {200, 428, 400, 403, 409};
  std::string detail = check.Explanation();
  if (check.verdict == FenceVerdict::kMissing) {
    detail += ", in the header " + options_.header;
  } else if (check.verdict == FenceVerdict::kOtherLock && options_.routes.empty()) {
    detail += ": a path is the name of its lock, unless the guard has a --route";
  } else if (check.verdict == FenceVerdict::kStale && EventLoop::Now() >= warn_from_) {
    warn_from_ = EventLoop::Now() + Seconds(1);
    log::Warning("a late write is refused token={} highest={} lock={}", check.offered.token,
                 check.highest.token, LockNameOfKey(check.offered.lock));
  }
  return Refusal(Problem{kStatuses.at(static_cast<std::size_t>(check.verdict)),
                         FenceVerdictName(check.verdict), detail, check});
}

Admission Guard::Refusal(Problem problem) {
  ++writes_[problem.code];
  return {std::move(problem)};
}

void Guard::Leave(const std::string& lock, std::optional<BootTime> unanswered_since) {
  unanswered_ += unanswered_since.has_value() ? 1 : 0;
  gate_.Leave(
      lock, unanswered_since.has_value() ? *unanswered_since + options_.upstream_limit : BootTime(),
      EventLoop::Now());
  CarryOut();
}

std::string Guard::Metrics() const {
  metrics::MetricFamilies families;
  families.Open("holdfast_guard_writes_total", metrics::MetricFamilies::Type::Counter,
                "Writes that passed, or why not.");
  for (const auto& [verdict, count] : writes_) {
    families.Add({{"verdict", verdict}}, static_cast<double>(count));
  }
  families.Counter("holdfast_guard_unanswered_total",
                   "Writes of which the upstream has not said that they are over.", unanswered_);
  families.Counter("holdfast_guard_turned_away_total", "Connections that were refused.",
                   turned_away_);
  families.Counter("holdfast_guard_store_failures_total",
                   "Attempts to store tokens that failed, as on a full disk.", store_failures_);
  families.Gauge("holdfast_guard_running", "Writes that are with the upstream.", gate_.running());
  families.Gauge("holdfast_guard_waiting", "Writes with a newer token that have not passed yet.",
                 waiting_.size());
  families.Gauge("holdfast_guard_locks", "Locks whose highest token is remembered.", gate_.locks());
  return families.Text() + net::ConnectionLimiter::Metrics("holdfast_guard_");
}

}  // namespace

Status RunGuard(const GuardOptions& options, const std::stop_token& stop) {
  Status valid = CheckOptions(options);
  valid = valid.ok() ? net::ReserveDescriptors(kGuardDescriptorReserve) : valid;
  const Result<Upstream> upstream = !valid.ok()                ? valid.error()
                                    : options.upstream.empty() ? Upstream()
                                                               : UpstreamOf(options);
  Result<Routes> routes = upstream.ok() ? Routes::Parse(options.routes) : upstream.error();
  storage::PosixFileSystem files;
  FenceLog fences(files, options.data_directory);
  Result<Remembered> remembered = routes.ok() ? fences.Open(upstream->limit) : routes.error();
  if (!remembered.ok()) {
    return remembered.error();
  }
  const Duration unanswered = remembered->unanswered;
  const std::size_t locks = remembered->tokens.size();
  Guard guard(options, std::move(*routes), fences, std::move(*remembered));
  const Result<std::string> off = std::string("off");
  const auto listen = options.upstream.empty() ? off : guard.Listen(options.listen, &*upstream);
  const auto control = !listen.ok()              ? listen
                       : options.control.empty() ? off
                                                 : guard.Listen(options.control, nullptr);
  if (!control.ok()) {
    const Status closed = fences.Close(unanswered);
    return closed.ok() ? control.error() : closed;
  }
  if (unanswered > Duration{}) {
    log::Warning("writes of the last run may still be at work, so newer tokens wait wait_ms={}",
                 ToMillis(unanswered));
  }
  log::Info("guard is ready listen={} control={} data_dir={} locks={}", *listen, *control,
            options.data_directory, locks);
  return guard.Run(stop);
}

}  // namespace holdfast::fence
