#include "service/observe/telemetry.h"

#include <algorithm>
#include <string>
#include <variant>

#include "common/base/log.h"

namespace holdfast::observe {
namespace {

constexpr Duration kWarningPause = Seconds(60);

// A tick late is normal; a restart adds its grace.
constexpr std::array<double, 12> kOverrunBounds{0.1, 0.25, 0.5, 1,  2.5, 5,
                                                10,  20,   30,  60, 120, 300};

bool EndedByItself(core::Cause cause) {
  return cause == core::Cause::kExpired || cause == core::Cause::kSessionExpired ||
         cause == core::Cause::kUnconfirmed;
}

template <typename Causes>
CauseCounts Read(const Causes& causes) {
  CauseCounts counts;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    counts[i] = causes[i].load(std::memory_order_relaxed);
  }
  return counts;
}

}  // namespace

Telemetry::Telemetry(const TelemetryOptions& options)
    : options_(options), lease_overrun_(kOverrunBounds), hot_(options.hot_resources) {}

void Telemetry::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (const core::Event& event : applied.events) {
    OnEvent(event);
  }
  for (const core::Outcome& outcome : applied.outcomes) {
    OnOutcome(batch, applied, outcome);
  }
  for (const core::Resolution& resolution : applied.resolutions) {
    OnOutcome(batch, applied, resolution.outcome);
  }
  shared_holds_.store(applied.shared_holds, std::memory_order_relaxed);
  CountHot(batch, applied);
  central_.OnApplied(batch, applied);
  throttled_.OnApplied(batch, applied);
  Histogram::Bump(commands_, std::uint64_t{batch.commands.size()});
}

void Telemetry::AddMeter(const RequestMeter& meter) {
  const std::lock_guard lock(meters_mutex_);
  meters_.push_back(&meter);
}

void Telemetry::RemoveMeter(const RequestMeter& meter) {
  const std::lock_guard lock(meters_mutex_);
  std::erase(meters_, &meter);
}

void Telemetry::SetMachineHealth(MachineHealth health) {
  const std::lock_guard lock(health_mutex_);
  health_ = std::move(health);
}

std::optional<MachineHealth> Telemetry::machine_health() const {
  const std::lock_guard lock(health_mutex_);
  return health_;
}

HistogramData Telemetry::CommandLatencies() const {
  const std::lock_guard lock(meters_mutex_);
  return RequestMeter::SumCommandLatencies(meters_);
}

void Telemetry::OnEvent(const core::Event& event) {
  switch (event.kind) {
    case core::EventKind::kGranted:
      if (event.shared.has_value()) {
        Histogram::Bump(shared_grants_, std::uint64_t{1});
      }
      return Count(grants_, event.cause);
    case core::EventKind::kEnded:
      Count(leases_ended_, event.cause);
      if (EndedByItself(event.cause)) {
        lease_overrun_.Record(event.late);
      }
      return;
    case core::EventKind::kRevoking:
      return Histogram::Bump(revocations_, std::uint64_t{1});
    case core::EventKind::kWaiting:
      return Histogram::Bump(waits_, std::uint64_t{1});
    case core::EventKind::kWaiterLeft:
      return Count(waiters_left_, event.cause);
    case core::EventKind::kSessionOpened:
      return Histogram::Bump(sessions_opened_, std::uint64_t{1});
    case core::EventKind::kSessionEnded:
      return Count(sessions_ended_, event.cause);
    case core::EventKind::kProclaimed:
    case core::EventKind::kConfirmed:
      return;
  }
}

void Telemetry::OnOutcome(const core::Batch& batch, const core::Applied& applied,
                          const core::Outcome& outcome) {
  if (const auto* granted = std::get_if<core::Granted>(&outcome)) {
    if (granted->ttl < options_.recommended_ttl_min) {
      OnGrant(batch, applied, *granted);
    }
  } else if (const auto* failed = std::get_if<core::NotRenewed>(&outcome)) {
    Count(renewals_failed_, failed->cause);
  } else if (const auto* kept = std::get_if<core::SessionKept>(&outcome);
             kept != nullptr && !kept->alive) {
    Count(keepalives_failed_, kept->cause);
  } else if (const auto* lease = std::get_if<core::LeaseChanged>(&outcome)) {
    Histogram::Bump(lease_writes_.at(static_cast<std::size_t>(lease->result) - 1),
                    std::uint64_t{1});
  }
}

// A grant that repeats an earlier answer has no event in this batch, and counts no second time.
void Telemetry::OnGrant(const core::Batch& batch, const core::Applied& applied,
                        const core::Granted& granted) {
  if (tokens_of_ != batch.index) {
    tokens_of_ = batch.index;
    tokens_.clear();
    for (std::size_t i = 0; i < applied.events.size(); ++i) {
      if (applied.events[i].kind == core::EventKind::kGranted) {
        tokens_.emplace_back(applied.events[i].token, i);
      }
    }
  }
  const auto found = std::lower_bound(tokens_.begin(), tokens_.end(),
                                      std::pair<core::Token, std::size_t>(granted.token, 0));
  if (found == tokens_.end() || found->first != granted.token) {
    return;
  }
  Histogram::Bump(short_ttl_grants_, std::uint64_t{1});
  Warn(batch, applied.events[found->second], granted.ttl);
}

void Telemetry::Warn(const core::Batch& batch, const core::Event& event, Duration ttl) {
  if (warned_ && batch.time - warned_at_ < kWarningPause) {
    ++unwarned_;
    return;
  }
  log::Warning(
      "a lease was granted with a TTL below the recommended minimum namespace={} resource={} "
      "principal={} ttl_ms={} recommended_ms={} unlogged={}",
      event.name_space, event.resource, event.principal, ToMillis(ttl),
      ToMillis(options_.recommended_ttl_min), unwarned_);
  warned_ = true;
  warned_at_ = batch.time;
  unwarned_ = 0;
}

void Telemetry::CountHot(const core::Batch& batch, const core::Applied& applied) {
  const std::lock_guard lock(hot_mutex_);
  hot_.Advance(batch.time);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    if (std::holds_alternative<core::ChangeKeys>(command.body)) {
      CountKeys(command, applied.outcomes[i]);
    } else if (const std::string* resource = core::SubjectOf(command)) {
      hot_.Add(command.name_space, *resource, std::holds_alternative<core::Acquire>(command.body),
               std::holds_alternative<core::Queued>(applied.outcomes[i]));
    }
  }
}

void Telemetry::CountKeys(const core::Command& command, const core::Outcome& outcome) {
  const auto* changed = std::get_if<core::KeysChanged>(&outcome);
  for (const core::KeyStep& step : std::get<core::ChangeKeys>(command.body).steps) {
    if (!step.IsAboutKey()) {
      continue;
    }
    hot_.Add(command.name_space, step.resource, step.action == core::KeyAction::kGrant, false);
    if (changed != nullptr && changed->done && !changed->repeated && step.SetsExpiry() &&
        step.ttl == Duration{}) {
      Histogram::Bump(keys_without_expiry_, std::uint64_t{1});
      if (!changed->endless && default_expiry_warnings_.Allow()) {
        log::Warning(
            "a Redis lock without an expiry will end after 24 hours; give it an expiry, or set the "
            "policy redis_endless_locks namespace={} resource={} principal={}",
            command.name_space, step.resource, command.principal);
      }
    }
  }
}

TelemetryCounts Telemetry::Counts() const {
  TelemetryCounts counts;
  counts.grants = Read(grants_);
  counts.leases_ended = Read(leases_ended_);
  counts.waiters_left = Read(waiters_left_);
  counts.sessions_ended = Read(sessions_ended_);
  counts.renewals_failed = Read(renewals_failed_);
  counts.keepalives_failed = Read(keepalives_failed_);
  counts.commands = commands_.load(std::memory_order_relaxed);
  counts.waits = waits_.load(std::memory_order_relaxed);
  counts.sessions_opened = sessions_opened_.load(std::memory_order_relaxed);
  counts.revocations = revocations_.load(std::memory_order_relaxed);
  counts.short_ttl_grants = short_ttl_grants_.load(std::memory_order_relaxed);
  counts.shared_grants = shared_grants_.load(std::memory_order_relaxed);
  counts.shared_holds = shared_holds_.load(std::memory_order_relaxed);
  counts.keys_without_expiry = keys_without_expiry_.load(std::memory_order_relaxed);
  for (std::size_t i = 0; i < lease_writes_.size(); ++i) {
    counts.lease_writes[i] = lease_writes_[i].load(std::memory_order_relaxed);
  }
  counts.lease_overrun_seconds = lease_overrun_.Read();
  return counts;
}

}  // namespace holdfast::observe
