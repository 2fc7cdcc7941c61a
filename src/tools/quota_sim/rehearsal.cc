#include "tools/quota_sim/rehearsal.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace holdfast::rehearsal {
namespace {

constexpr Duration kTickEach = Millis(200);  // as the service makes batches when nothing else does
constexpr Duration kUnevenEach = Millis(10);
constexpr Duration kLookEach = Millis(10);

}  // namespace

Rehearsal::Rehearsal(const Options& options)
    : uneven_(options.uneven),
      random_(options.seed),
      next_tick_(now_ + kTickEach),
      service_(options.spec, options.service_clock_error, now_),
      bound_(service_.pool().in_force) {
  for (const core::PoolRegion& region : options.spec.regions) {
    const std::size_t i = agents_.size();
    const std::int32_t error = i < options.clock_errors.size() ? options.clock_errors[i] : 0;
    agents_.push_back(std::make_unique<Agent>(region.name, error, random_(), now_));
    links_.push_back(options.link);
  }
}

void Rehearsal::Lead() {
  up_ = true;
  service_.Lead(now_);
  TellOffered();
}

Counts Rehearsal::total() const {
  Counts sum;
  for (const auto& agent : agents_) {
    sum.asked += agent->counts().asked;
    sum.admitted += agent->counts().admitted;
    sum.of_reserve += agent->counts().of_reserve;
  }
  return sum;
}

MilliTokens Rehearsal::tokens() const {
  MilliTokens sum = service_.pool().pot;
  for (const auto& agent : agents_) {
    sum += agent->Balance(now_);
  }
  return sum;
}

Duration Rehearsal::RunUntil(const std::function<bool()>& done, Duration limit) {
  const BootTime begin = now_;
  while (!done() && now_ - begin < limit) {
    Run(kLookEach);
  }
  return now_ - begin;
}

void Rehearsal::Run(Duration duration) {
  const BootTime end = now_ + duration;
  while (now_ < end) {
    Serve(NextMoment(end));
    arriving_.RunFor(now_ - arriving_.now());
    if (now_ >= next_tick_) {
      next_tick_ = now_ + kTickEach;
      if (up_) {
        service_.Tick(now_);
        TellOffered();
      }
    }
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      if (agents_[i]->NextWake() <= now_) {
        Poll(i);
      }
    }
    Check();
  }
}

// Between two of these moments nothing happens but requests.
BootTime Rehearsal::NextMoment(BootTime end) const {
  BootTime next = std::min(end, next_tick_);
  if (uneven_) {
    next = std::min(next, now_ + kUnevenEach);
  }
  next = std::min(next, arriving_.next_event_time());
  for (const auto& agent : agents_) {
    next = std::min(next, agent->NextWake());
  }
  return std::max(next, now_ + Duration(1));
}

void Rehearsal::Serve(BootTime to) {
  MilliTokens admitted = 0;
  for (const auto& agent : agents_) {
    admitted += agent->Serve(now_, to, uneven_ ? random_() % 201 : 100);
  }
  bound_.Admit(admitted, to - now_);
  now_ = to;
}

void Rehearsal::Poll(std::size_t region) {
  Agent& agent = *agents_[region];
  const auto renew = agent.Poll(now_);
  if (renew.has_value()) {
    Send(region, [this, region, renew = *renew, demand = agent.Report(*renew, now_)] {
      OnRenewal(region, renew, demand);
    });
  }
}

void Rehearsal::OnRenewal(std::size_t region, const bucket::Renew& renew,
                          const std::vector<quota::DemandReport>& demand) {
  if (!up_) {
    return;
  }
  const bucket::Answer answer = service_.Renew(agents_[region]->name(), renew, demand, now_);
  Send(region, [this, region, answer] { agents_[region]->Take(answer, now_); });
  TellOffered();
}

void Rehearsal::TellOffered() {
  for (const std::string& name : service_.TakeOffered()) {
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      if (agents_[i]->name() == name && links_[i].pushes) {
        Send(i, [this, i] { agents_[i]->Nudge(); });
      }
    }
  }
}

void Rehearsal::Send(std::size_t region, const std::function<void()>& arrive) {
  const Link& link = links_[region];
  const auto up_to = [this](Duration most) {
    return most == Duration{} ? most
                              : Duration(static_cast<std::int64_t>(
                                    random_() % static_cast<std::uint64_t>(most.count())));
  };
  const auto happens = [this](std::uint64_t percent) {
    return percent > 0 && random_() % 100 < percent;
  };
  const auto put = [&](Duration later) {
    arriving_.At(now_ + later, [this, region, arrive] {
      if (!links_[region].cut) {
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

void Rehearsal::Check() {
  const QuotaSize in_force = service_.pool().in_force;
  QuotaSize sum;
  for (const auto& agent : agents_) {
    const QuotaSize size = agent->Size(now_);
    sum.rate += size.rate;
    sum.burst += size.burst + agent->Reserve(now_);
  }
  bound_.SetInForce(in_force);
  if (sum.rate > in_force.rate) {
    Violated(fmt::format("I1: rates add up to {} of {}", sum.rate, in_force.rate));
  }
  if (sum.burst > in_force.burst) {
    Violated(fmt::format("I2: bursts add up to {} of {}", sum.burst, in_force.burst));
  }
  if (tokens() > in_force.burst) {
    Violated(fmt::format("I4: there are {} tokens of {}", tokens(), in_force.burst));
  }
  if (bound_.broken()) {
    Violated(fmt::format("I3: an interval has {} above its refill", bound_.worst_burst()));
  }
}

void Rehearsal::Violated(const std::string& rule) {
  if (violation_.empty()) {
    violation_ = fmt::format("{} at {} ms", rule, ToMillis(now_.time_since_epoch()));
  }
}

}  // namespace holdfast::rehearsal
