// The quota simulator's event loop, its network, and its invariant checks.
#include "tools/quota_sim/simulation.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace holdfast::quota_sim {
namespace {

// An idle server also commits an empty batch this often.
constexpr Duration kTickInterval = Millis(200);
constexpr Duration kFluctuationInterval = Millis(10);
constexpr Duration kPollInterval = Millis(10);

}  // namespace

Simulation::Simulation(const Options& options)
    : uneven_(options.uneven),
      random_(options.seed),
      next_tick_(now_ + kTickInterval),
      service_(options.spec, options.service_clock_error, now_),
      bound_(service_.pool().in_force) {
  for (std::size_t region = 0; region < options.spec.regions.size(); ++region) {
    const std::size_t agents = region < options.agents.size() ? options.agents[region] : 1;
    regions_.insert(regions_.end(), agents, options.spec.regions[region].name);
  }
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    const std::int32_t error = i < options.clock_errors.size() ? options.clock_errors[i] : 0;
    const bucket::LeaseManagerOptions leases{.idle_after = options.idle_after, .seed = random_()};
    agents_.push_back(
        std::make_unique<SimulatedAgent>(fmt::format("agent-{}", i), error, leases, now_));
    links_.push_back(options.link);
  }
}

void Simulation::FailOver() {
  up_ = true;
  service_.FailOver(now_);
  NotifyOfferedAgents();
}

Counts Simulation::total() const {
  Counts sum;
  for (const auto& agent : agents_) {
    sum.asked += agent->counts().asked;
    sum.admitted += agent->counts().admitted;
    sum.from_reserve += agent->counts().from_reserve;
  }
  return sum;
}

MilliTokens Simulation::tokens() const {
  MilliTokens sum = service_.pool().pot;
  for (const auto& agent : agents_) {
    sum += agent->Balance(now_);
  }
  return sum;
}

Duration Simulation::RunUntil(const std::function<bool()>& done, Duration limit) {
  const BootTime begin = now_;
  while (!done() && now_ - begin < limit) {
    Run(kPollInterval);
  }
  return now_ - begin;
}

void Simulation::Run(Duration duration) {
  const BootTime end = now_ + duration;
  while (now_ < end) {
    Serve(NextMoment(end));
    arriving_.RunFor(now_ - arriving_.now());
    if (now_ >= next_tick_) {
      next_tick_ = now_ + kTickInterval;
      if (up_) {
        service_.Tick(now_);
        NotifyOfferedAgents();
      }
    }
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      if (agents_[i]->NextWake() <= now_) {
        Poll(i);
      }
    }
    CheckInvariants();
  }
}

// Returns the time of the next event. Only requests occur between events.
BootTime Simulation::NextMoment(BootTime end) const {
  BootTime next = std::min(end, next_tick_);
  if (uneven_) {
    next = std::min(next, now_ + kFluctuationInterval);
  }
  next = std::min(next, arriving_.next_event_time());
  for (const auto& agent : agents_) {
    next = std::min(next, agent->NextWake());
  }
  return std::max(next, now_ + Duration(1));
}

void Simulation::Serve(BootTime to) {
  MilliTokens admitted = 0;
  for (const auto& agent : agents_) {
    admitted += agent->Serve(now_, to, uneven_ ? random_() % 201 : 100);
    admitted += agent->TakePaidCharges(to);
  }
  bound_.Admit(admitted, to - now_);
  now_ = to;
}

void Simulation::Poll(std::size_t index) {
  SimulatedAgent& agent = *agents_[index];
  const auto renew = agent.Poll(now_);
  if (renew.has_value()) {
    Send(index, [this, index, renew = *renew, demand = agent.MakeDemandReport(*renew, now_)] {
      OnRenewal(index, renew, demand);
    });
  }
}

void Simulation::OnRenewal(std::size_t index, const bucket::RenewRequest& renew,
                           const std::vector<quota::DemandReport>& demand) {
  if (!up_) {
    return;
  }
  const bucket::RenewResponse response =
      service_.Renew(agents_[index]->name(), regions_[index], renew, demand, now_);
  Send(index, [this, index, response] { agents_[index]->OnResponse(response, now_); });
  NotifyOfferedAgents();
}

void Simulation::NotifyOfferedAgents() {
  for (const std::string& name : service_.TakeOffered()) {
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      if (agents_[i]->name() == name && links_[i].notifies) {
        Send(i, [this, i] { agents_[i]->RenewSoon(); });
      }
    }
  }
}

void Simulation::Send(std::size_t index, const std::function<void()>& arrive) {
  const Link& link = links_[index];
  const auto up_to = [this](Duration most) {
    return most == Duration{} ? most
                              : Duration(static_cast<std::int64_t>(
                                    random_() % static_cast<std::uint64_t>(most.count())));
  };
  const auto happens = [this](std::uint64_t percent) {
    return percent > 0 && random_() % 100 < percent;
  };
  const auto put = [&](Duration later) {
    arriving_.At(now_ + later, [this, index, arrive] {
      if (!links_[index].cut) {
        arrive();
      }
    });
  };
  if (link.cut) {
    return;
  }
  const Duration delay = link.delay + up_to(link.jitter);
  if (!happens(link.lost)) {
    put(delay);
  }
  if (happens(link.repeated)) {
    put(delay + up_to(link.late));
  }
}

void Simulation::CheckInvariants() {
  const QuotaSize in_force = service_.pool().in_force;
  QuotaSize sum;
  for (const auto& agent : agents_) {
    const QuotaSize size = agent->Size(now_);
    sum.rate += size.rate;
    sum.burst += size.burst + agent->Reserve(now_);
  }
  bound_.SetInForce(in_force);
  if (sum.rate > in_force.rate) {
    RecordViolation(fmt::format("I1: rates add up to {} of {}", sum.rate, in_force.rate));
  }
  if (sum.burst > in_force.burst) {
    RecordViolation(fmt::format("I2: bursts add up to {} of {}", sum.burst, in_force.burst));
  }
  if (tokens() > in_force.burst) {
    RecordViolation(fmt::format("I4: there are {} tokens of {}", tokens(), in_force.burst));
  }
  if (bound_.broken()) {
    RecordViolation(fmt::format("I3: an interval has {} above its refill", bound_.worst_burst()));
  }
}

void Simulation::RecordViolation(const std::string& rule) {
  if (violation_.empty()) {
    violation_ = fmt::format("{} at {} ms", rule, ToMillis(now_.time_since_epoch()));
  }
}

}  // namespace holdfast::quota_sim
