#include "agent/daemon/proxy_runner.h"

#include <algorithm>

#include <pthread.h>

#include "common/base/log.h"
#include "common/metrics/metric_families.h"

namespace holdfast::agent_host {
namespace {

constexpr Duration kHubsEach = Seconds(1);
// A call that is about to subscribe has its hub for far less than this.
constexpr Duration kHubKept = Seconds(30);

void Log(const sidecar::Report& report) {
  const std::string line =
      fmt::format("session is {} principal={} namespace={} session_fp={}", Name(report.standing),
                  report.principal, report.name_space, Fingerprint(report.session));
  if (report.standing == sidecar::Standing::kSafe) {
    log::Info("{}", line);
  } else {
    log::Warning("{}", line);
  }
}

}  // namespace

template <typename Input>
void SidecarRunner::Drive(const Input& input) {
  sidecar::Output output;
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) {
      return;
    }
    input();
    output = sidecar_.Advance();
    if (const Status saved = saved_.Write(std::move(output.saves)); !saved.ok()) {
      stopped_ = true;
      return hooks_.on_fatal(saved.error());
    }
    CarryOut(output);
    if (sidecar_.NextWake() < wakes_at_) {
      wake_.notify_one();
    }
  }
  if (!output.answers.replies.empty()) {
    const std::lock_guard lock(fronts_mutex_);
    fronts_.Deliver(output.answers);
  }
}

SidecarRunner::SidecarRunner(sidecar::Options options, Credential credential, Memory memory,
                             Clock& clock, rpc::Queue& queue, Hooks hooks)
    : clock_(clock),
      hooks_(std::move(hooks)),
      started_at_(clock.Now()),
      sidecar_(std::move(options), clock, std::move(memory.restored)),
      saved_(std::move(memory.file)) {
  port_.emplace(queue, std::move(credential),
                RelayPort::Hooks{.on_frame =
                                     [this](sidecar::LinkId link, const std::string& frame) {
                                       Drive([&] { sidecar_.OnFrame(link, frame); });
                                     },
                                 .on_broken =
                                     [this](sidecar::LinkId link, const Error& why) {
                                       Drive([&] { sidecar_.OnBroken(link, why); });
                                     }});
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "sidecar");
    KeepTime();
  });
}

SidecarRunner::~SidecarRunner() {
  Stop();
}

void SidecarRunner::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    wake_.notify_one();
  }
  if (thread_.joinable()) {
    thread_.join();
    port_.reset();
  }
}

void SidecarRunner::CarryOut(sidecar::Output& output) {
  for (const sidecar::Dial& dial : output.dials) {
    port_->Dial(dial);
  }
  for (auto& [link, frame] : output.frames) {
    port_->Send(link, std::move(frame));
  }
  for (const sidecar::LinkId link : output.hangups) {
    port_->HangUp(link);
  }
  for (auto& [authorization, fed] : output.fed) {
    Publish(authorization, fed);
  }
  std::for_each(output.reports.begin(), output.reports.end(), Log);
  for (const std::string& warning : output.warnings) {
    log::Warning("{}", warning);
  }
  if (output.wants_routes && hooks_.wants_routes) {
    hooks_.wants_routes();
  }
}

void SidecarRunner::Publish(const std::string& authorization, relay::Fed& fed) {
  engine::WatchHub& hub = hubs_[{authorization, fed.name_space}].watches;
  if (fed.end.has_value()) {
    hub.End(*fed.end);
  } else if (fed.events.empty()) {
    hub.Skip(fed.index);
  } else {
    hub.Publish(fed.index, fed.at, fed.events);
  }
}

void SidecarRunner::KeepTime() {
  for (BootTime hubs_at{};;) {
    Drive([&] {
      if (clock_.Now() >= hubs_at) {
        hubs_at = clock_.Now() + kHubsEach;
        TendHubs();
      }
    });
    std::unique_lock lock(mutex_);
    if (stopped_) {
      return;
    }
    wakes_at_ = sidecar_.NextWake();
    wake_.wait_for(lock, std::max(wakes_at_, started_at_) - clock_.Now());
  }
}

void SidecarRunner::TendHubs() {
  const BootTime now = clock_.Now();
  for (auto at = hubs_.begin(); at != hubs_.end();) {
    auto& [key, hub] = *at;
    if (hub.watches.watchers() > 0) {
      hub.used_at = now;
      sidecar_.Follow(key.first, key.second);
    }
    // One that is still fed knows from where on it has seen everything.
    const bool stays = now < hub.used_at + kHubKept || sidecar_.Follows(key.first, key.second);
    at = stays ? std::next(at) : hubs_.erase(at);
  }
}

engine::WatchHub& SidecarRunner::WatchesOf(const engine::Sender& sender,
                                           const std::string& name_space) {
  const std::lock_guard lock(mutex_);
  Hub& hub = hubs_[{sender.authorization, name_space}];
  hub.used_at = clock_.Now();
  sidecar_.Follow(sender.authorization, name_space);  // goes out with what is asked next
  return hub.watches;
}

engine::FrontId SidecarRunner::Attach(engine::Front& front) {
  const std::lock_guard lock(fronts_mutex_);
  return fronts_.Attach(front);
}

void SidecarRunner::Detach(engine::FrontId front) {
  const std::lock_guard lock(fronts_mutex_);
  fronts_.Detach(front);
}

void SidecarRunner::Submit(engine::FrontId front, std::vector<engine::Proposal>&& proposals) {
  Drive([&] {
    for (engine::Proposal& proposal : proposals) {
      sidecar_.Take(front, std::move(proposal));
    }
  });
}

void SidecarRunner::Abandon(engine::FrontId front, std::vector<std::uint64_t>&& tags) {
  Drive([&] {
    for (const std::uint64_t tag : tags) {
      sidecar_.Abandon(front, tag);
    }
  });
}

void SidecarRunner::Connected(engine::ConnectionId connection) {
  const std::lock_guard lock(mutex_);
  sidecar_.Connected(connection);
}

void SidecarRunner::Closed(engine::ConnectionId connection) {
  Drive([&] {
    if (!keeps_all_) {
      sidecar_.Closed(connection);
    }
  });
}

void SidecarRunner::KeepAll() {
  const std::lock_guard lock(mutex_);
  keeps_all_ = true;
}

void SidecarRunner::SetRoutes(sidecar::Routes routes) {
  Drive([&] { sidecar_.SetRoutes(std::move(routes)); });
}

std::string SidecarRunner::cluster() const {
  const std::lock_guard lock(mutex_);
  return sidecar_.cluster();
}

engine::RunnerStats SidecarRunner::Stats() const {
  engine::RunnerStats stats;
  stats.started_at = started_at_;
  const std::lock_guard lock(mutex_);
  stats.accepting_writes = sidecar_.Count().reaches_service;
  return stats;
}

// docs/METRICS.md lists every name.
std::string SidecarRunner::Metrics() const {
  std::unique_lock lock(mutex_);
  const sidecar::Counts counts = sidecar_.Count();
  const bool is_saved = saved_.is_saved();
  lock.unlock();
  rpc::MetricFamilies families;
  families.Gauge("holdfast_agent_processes", "Connections of processes.", counts.processes);
  families.Gauge("holdfast_agent_process_sessions", "Sessions that processes have at the agent.",
                 counts.local_sessions);
  families.Gauge("holdfast_agent_holds", "Locks that are held, waited for, or being released.",
                 counts.holds);
  families.Gauge("holdfast_agent_sessions_saved",
                 "1 if a restart would find the sessions; 0 while their file cannot be written.",
                 is_saved);
  families.Gauge("holdfast_agent_links", "Links to the service that are up.", counts.links);
  families.Open("holdfast_agent_sessions", rpc::MetricFamilies::Type::Gauge,
                "Sessions of the agent to the service.");
  families.Add({{"state", "safe"}}, static_cast<double>(counts.safe));
  families.Add({{"state", "jeopardy"}}, static_cast<double>(counts.in_jeopardy));
  families.Counter("holdfast_agent_jeopardies_total", "Times that a session came into jeopardy.",
                   counts.jeopardies);
  families.Counter("holdfast_agent_expiries_total", "Sessions that have expired.", counts.expiries);
  families.Counter("holdfast_agent_log_entries_saved_total",
                   "Commands that were answered here, and never went into the log.", counts.saved);
  families.Counter("holdfast_agent_log_entries_spent_total",
                   "Opens, keepalives, renewals and closes that the agent has sent instead.",
                   counts.spent);
  families.Counter("holdfast_agent_let_go_total",
                   "Leases and sessions that have ended with their connections.", counts.let_go);
  families.Counter("holdfast_agent_cached_reads_total", "Leaders that were told from the cache.",
                   counts.cached_reads);
  return families.Text();
}

}  // namespace holdfast::agent_host
