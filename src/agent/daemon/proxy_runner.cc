// Drives the session proxy from the fronts, the links and a timer thread, and exports its metrics.
#include "agent/daemon/proxy_runner.h"

#include <algorithm>

#include <pthread.h>

#include "common/base/log.h"
#include "common/metrics/metric_families.h"

namespace holdfast::agent_daemon {
namespace {

constexpr Duration kHubRefreshInterval = Seconds(1);
// A hub without watchers is kept this long. A call that has fetched it subscribes much sooner.
constexpr Duration kHubIdleTimeout = Seconds(30);

void LogStateChange(const sessions::StateChange& change) {
  const std::string line =
      fmt::format("session is {} principal={} namespace={} session_fp={}", Name(change.state),
                  change.principal, change.name_space, Fingerprint(change.session));
  if (change.state == sessions::SessionState::kSafe) {
    log::Info("{}", line);
  } else {
    log::Warning("{}", line);
  }
}

}  // namespace

// Gives the proxy an input and carries out its output. The records are written first.
template <typename Input>
void ProxyRunner::Drive(const Input& input) {
  sessions::Output output;
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) {
      return;
    }
    input();
    output = proxy_.Advance();
    if (const Status saved = file_.Write(std::move(output.saves)); !saved.ok()) {
      stopped_ = true;
      return hooks_.on_fatal(saved.error());
    }
    CarryOut(output);
    if (proxy_.NextWake() < wakes_at_) {
      wake_.notify_one();
    }
  }
  if (!output.responses.replies.empty()) {
    const std::lock_guard lock(fronts_mutex_);
    fronts_.Deliver(output.responses);
  }
}

ProxyRunner::ProxyRunner(sessions::Options options, Credential credential, Storage storage,
                         Clock& clock, rpc::Queue& queue, Hooks hooks)
    : clock_(clock),
      hooks_(std::move(hooks)),
      started_at_(clock.Now()),
      proxy_(std::move(options), clock, std::move(storage.restored)),
      file_(std::move(storage.file)) {
  client_.emplace(queue, std::move(credential),
                  RelayClient::Hooks{.on_frame =
                                         [this](sessions::LinkId link, const std::string& frame) {
                                           Drive([&] { proxy_.OnFrame(link, frame); });
                                         },
                                     .on_broken =
                                         [this](sessions::LinkId link, const Error& why) {
                                           Drive([&] { proxy_.OnLinkBroken(link, why); });
                                         }});
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "session-timers");
    RunTimers();
  });
}

ProxyRunner::~ProxyRunner() {
  Stop();
}

void ProxyRunner::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) {
    thread_.join();
    client_.reset();
  }
}

void ProxyRunner::CarryOut(sessions::Output& output) {
  for (const sessions::Dial& dial : output.dials) {
    client_->Dial(dial);
  }
  for (auto& [link, frame] : output.frames) {
    client_->Send(link, std::move(frame));
  }
  for (const sessions::LinkId link : output.hangups) {
    client_->HangUp(link);
  }
  for (auto& [authorization, batch] : output.events) {
    Publish(authorization, batch);
  }
  std::for_each(output.state_changes.begin(), output.state_changes.end(), LogStateChange);
  for (const std::string& warning : output.warnings) {
    log::Warning("{}", warning);
  }
  if (output.refresh_routes && hooks_.refresh_routes) {
    hooks_.refresh_routes();
  }
}

void ProxyRunner::Publish(const std::string& authorization, relay::EventBatch& batch) {
  engine::WatchHub& hub = hubs_[{authorization, batch.name_space}].watches;
  if (batch.end.has_value()) {
    hub.End(*batch.end);
  } else if (batch.events.empty()) {
    hub.Skip(batch.index);
  } else {
    hub.Publish(batch.index, batch.at, batch.events);
  }
}

void ProxyRunner::RunTimers() {
  for (BootTime hubs_at{};;) {
    Drive([&] {
      if (clock_.Now() >= hubs_at) {
        hubs_at = clock_.Now() + kHubRefreshInterval;
        RefreshHubs();
      }
    });
    std::unique_lock lock(mutex_);
    if (stopped_) {
      return;
    }
    wakes_at_ = proxy_.NextWake();
    wake_.wait_for(lock, std::max(wakes_at_, started_at_) - clock_.Now());
  }
}

// Renews the subscriptions that have watchers, and drops the hubs that are no longer used.
void ProxyRunner::RefreshHubs() {
  const BootTime now = clock_.Now();
  for (auto at = hubs_.begin(); at != hubs_.end();) {
    auto& [key, hub] = *at;
    if (hub.watches.watchers() > 0) {
      hub.used_at = now;
      proxy_.Subscribe(key.first, key.second);
    }
    // A hub that still gets events is kept, because a new one would not know where they started.
    const bool stays =
        now < hub.used_at + kHubIdleTimeout || proxy_.IsSubscribed(key.first, key.second);
    at = stays ? std::next(at) : hubs_.erase(at);
  }
}

engine::WatchHub& ProxyRunner::WatchesOf(const engine::Sender& sender,
                                         const std::string& name_space) {
  const std::lock_guard lock(mutex_);
  Hub& hub = hubs_[{sender.authorization, name_space}];
  hub.used_at = clock_.Now();
  proxy_.Subscribe(sender.authorization, name_space);  // It goes out with the next request.
  return hub.watches;
}

engine::FrontId ProxyRunner::Attach(engine::Front& front) {
  const std::lock_guard lock(fronts_mutex_);
  return fronts_.Attach(front);
}

void ProxyRunner::Detach(engine::FrontId front) {
  const std::lock_guard lock(fronts_mutex_);
  fronts_.Detach(front);
}

void ProxyRunner::Submit(engine::FrontId front, std::vector<engine::Proposal>&& proposals) {
  Drive([&] {
    for (engine::Proposal& proposal : proposals) {
      proxy_.Submit(front, std::move(proposal));
    }
  });
}

void ProxyRunner::Abandon(engine::FrontId front, std::vector<std::uint64_t>&& tags) {
  Drive([&] {
    for (const std::uint64_t tag : tags) {
      proxy_.Abandon(front, tag);
    }
  });
}

void ProxyRunner::OnConnectionOpened(engine::ConnectionId connection,
                                     std::optional<core::Process> process) {
  const std::lock_guard lock(mutex_);
  proxy_.OnConnectionOpened(connection, std::move(process));
}

void ProxyRunner::OnConnectionClosed(engine::ConnectionId connection) {
  Drive([&] {
    if (!ignores_closes_) {
      proxy_.OnConnectionClosed(connection);
    }
  });
}

void ProxyRunner::IgnoreCloses() {
  const std::lock_guard lock(mutex_);
  ignores_closes_ = true;
}

void ProxyRunner::SetRoutes(sessions::Routes routes) {
  Drive([&] { proxy_.SetRoutes(std::move(routes)); });
}

std::string ProxyRunner::cluster() const {
  const std::lock_guard lock(mutex_);
  return proxy_.cluster();
}

engine::RunnerStats ProxyRunner::Stats() const {
  engine::RunnerStats stats;
  stats.started_at = started_at_;
  const std::lock_guard lock(mutex_);
  stats.accepting_writes = proxy_.GetStats().reaches_service;
  return stats;
}

// docs/reference/metrics.md lists every name.
std::string ProxyRunner::Metrics() const {
  std::unique_lock lock(mutex_);
  const sessions::Stats stats = proxy_.GetStats();
  const bool is_saved = file_.is_saved();
  lock.unlock();
  metrics::MetricFamilies families;
  families.Gauge("holdfast_agent_processes", "Open connections from local processes.",
                 stats.processes);
  families.Gauge("holdfast_agent_process_sessions",
                 "Sessions that local processes have open at the agent.", stats.local_sessions);
  families.Gauge("holdfast_agent_holds",
                 "Locks that are held, waited for, or being released through the agent.",
                 stats.holds);
  families.Gauge("holdfast_agent_sessions_saved",
                 "1 if the sessions would survive a restart of the agent. It is 0 while their file "
                 "cannot be written.",
                 is_saved);
  families.Gauge("holdfast_agent_links",
                 "Working connections to the service. The agent opens one for each bearer token.",
                 stats.links);
  families.Open("holdfast_agent_sessions", metrics::MetricFamilies::Type::Gauge,
                "The agent's own sessions with the service, by state.");
  families.Add({{"state", "safe"}}, static_cast<double>(stats.safe));
  families.Add({{"state", "jeopardy"}}, static_cast<double>(stats.in_jeopardy));
  families.Counter("holdfast_agent_jeopardies_total",
                   "Times that one of the agent's sessions went into jeopardy.", stats.jeopardies);
  families.Counter("holdfast_agent_expiries_total", "Sessions of the agent that expired.",
                   stats.expiries);
  families.Counter("holdfast_agent_log_entries_saved_total",
                   "Commands that the agent handled itself. Each of them could otherwise have been "
                   "an entry in the service's log.",
                   stats.log_entries_saved);
  families.Counter(
      "holdfast_agent_log_entries_spent_total",
      "Session opens, keepalives, renewals and closes that the agent sent to the service instead.",
      stats.log_entries_spent);
  families.Counter("holdfast_agent_let_go_total",
                   "Leases and sessions that the agent ended because their connection closed.",
                   stats.released_on_close);
  families.Counter("holdfast_agent_cached_reads_total",
                   "Leader queries that were served from the agent's cache.", stats.cached_reads);
  return families.Text();
}

}  // namespace holdfast::agent_daemon
