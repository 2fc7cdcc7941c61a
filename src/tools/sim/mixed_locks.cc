#include "tools/sim/mixed_locks.h"

#include <algorithm>
#include <array>
#include <limits>

#include <fmt/core.h>

#include "tools/sim/region_client.h"
#include "tools/sim/sharing.h"

namespace holdfast::sim {
namespace {

constexpr std::uint64_t kMixedResources = 3;
constexpr int kMixedAgents = 2;
// This covers the longest wait: 10 min 10 s for an alias that was being changed at a loss of state.
constexpr Duration kAvailableWithin = Seconds(800);
constexpr Duration kProbeEvery = Millis(500);

// Copies of a request arrive at most this much later than the request.
constexpr Duration kLateRequests = Seconds(15);

void ForgetResponse(check::ClientOp& op) {
  op.answer = check::ClientAnswer::kNone;
  op.answered.reset();
  op.cancel.reset();
  op.hold.reset();
}

// Returns the history as it was at `end`, when later responses had not arrived yet.
std::vector<check::ClientOp> HistoryBefore(const std::vector<check::ClientOp>& history,
                                           BootTime end) {
  std::vector<check::ClientOp> before;
  for (const check::ClientOp& op : history) {
    if (op.invoked >= end) {
      continue;
    }
    check::ClientOp& copy = before.emplace_back(op);
    if (op.answered.value_or(end) >= end) {
      ForgetResponse(copy);
    }
  }
  return before;
}

// Returns the history from `start` on, as if the namespace had begun then. Earlier acquires may
// still take effect. Until its first new grant a lock may have a restored holder, whom this history
// lacks. A shared grant proves this only once restored shared holds must have ended.
std::vector<check::ClientOp> HistoryAfter(const std::vector<check::ClientOp>& history,
                                          BootTime start) {
  std::map<std::string, BootTime> first_grants;
  for (const check::ClientOp& op : history) {
    if (op.invoked >= start && op.kind == check::ClientOpKind::kAcquire &&
        op.answer == check::ClientAnswer::kYes) {
      BootTime& first = first_grants.try_emplace(op.resource, BootTime::max()).first->second;
      const BootTime earliest = op.share.has_value() ? start + kMixedTtlMax : start;
      first = std::min(first, std::max(op.answered.value_or(first), earliest));
    }
  }
  std::vector<check::ClientOp> after;
  for (const check::ClientOp& op : history) {
    const bool acquires = op.kind == check::ClientOpKind::kAcquire;
    const auto first = first_grants.find(op.resource);
    const bool before_first_grant = first == first_grants.end() || op.invoked < first->second;
    if (op.invoked < start && !acquires) {
      continue;
    }
    check::ClientOp& copy = after.emplace_back(op);
    if (op.invoked < start ||
        (acquires && op.answer == check::ClientAnswer::kNo && before_first_grant)) {
      ForgetResponse(copy);
    }
  }
  std::erase_if(after,
                [&](const check::ClientOp& op) { return op.invoked + kLateRequests < start; });
  return after;
}

// A history is judged long after its events, so the end of the timeline would not show them.
void AddOperationsToTimeline(Site& site, const check::ClientViolation& violation,
                             const std::vector<check::ClientOp>& history) {
  for (std::size_t i = 0; i < history.size() && site.violation().empty(); ++i) {
    const check::ClientOp& op = history[i];
    const bool named = std::count(violation.ops.begin(), violation.ops.end(), i) > 0;
    const bool near = op.invoked <= violation.at && op.invoked + Seconds(10) >= violation.at;
    if (named || (near && op.resource == violation.resource)) {
      constexpr std::array kAnswers{"no response", "not done", "yes", "no"};
      site.Tell(fmt::format("{}at {} ms {} {} {:.6}: {} {} {} token {} after {} ms",
                            named ? "* " : "", ToMillis(op.invoked - violation.at), op.client,
                            ClientOpKindName(op.kind), op.lease,
                            kAnswers.at(static_cast<std::size_t>(op.answer)),
                            core::RefusalName(op.refusal), core::CauseName(op.cause), op.token,
                            ToMillis(op.answered.value_or(op.invoked) - op.invoked)));
    }
  }
}

}  // namespace

MixedLocks::MixedLocks(Deployment& deployment, engine::WatchHub& hub, const MixedPlan& plan,
                       Dice dice)
    : deployment_(deployment),
      hub_(hub),
      plan_(plan),
      dice_(std::move(dice)),
      holds_(deployment.site()),
      domain_epochs_(static_cast<std::size_t>(deployment.size())) {
  Cluster& home = deployment.region(0);
  holds_.may_overlap = std::bind_front(&MixedLocks::MayOverlap, this);
  holds_.may_reject = std::bind_front(&MixedLocks::MayReject, this);
  for (int i = 0; i < (plan.shared_locks ? 5 : 2); ++i) {
    AddWorker(home, 0, kLocalNamespace);
  }
  for (int i = 0; plan.agents && i < kMixedAgents; ++i) {
    sessions::Options options;
    options.session_ttl = kMixedTtlMax;
    options.grace = Seconds(20);
    AgentSite& agent = *agents_.emplace_back(
        std::make_unique<AgentSite>(home, hub, "agent" + std::to_string(i), dice_.Next(), options));
    AddWorker(agent, 0, kLocalNamespace);
    if (plan.regions && i == 0) {
      AddWorker(agent, 0, kAdvisoryDomainNamespace);
    }
  }
  for (int region = 0; plan.regions && region < deployment.size(); ++region) {
    AddWorker(deployment.region(region), region, kAdvisoryDomainNamespace);
    AddWorker(deployment.region(region), region, kFencedDomainNamespace);
  }
  for (int i = 0; plan.aliases && i < 2; ++i) {
    AddWorker(home, 0, kAliasName);
  }
  for (int region = 0; region < deployment.size(); ++region) {
    deployment.Observe(region, std::bind_front(&MixedLocks::OnApplied, this, region));
  }
}

void MixedLocks::AddWorker(Site& site, int region, const std::string& name_space) {
  const std::size_t number = workers_.size();
  // Some clients hold their locks for longer than the block after a recovery.
  const Worker::Options options{.resources = plan_.shared_locks ? 2 : kMixedResources,
                                .wishes_max = 2,
                                .sessions = plan_.sessions,
                                .work_max = dice_.OneIn(4) ? Seconds(60) : Seconds(4),
                                .shares = plan_.shared_locks};
  auto worker =
      std::make_unique<Worker>(site, resources_[name_space], logs_[name_space],
                               static_cast<int>(number), dice_.Split(10 + number), options);
  worker->SetNamespace(name_space);
  if (&site != &deployment_.region(region)) {
    behind_agents_.insert("worker" + std::to_string(number));
  }
  // Behind an agent a client does not see the lease id of the log.
  worker->was_granted = [this](const std::string& /*lease*/, core::Token token) {
    return granted_.contains(token);
  };
  worker->on_access = [this, number](const Belief& hold) { OnAccess(workers_[number], hold); };
  workers_.push_back({region, name_space, std::move(worker)});
}

std::vector<Client*> MixedLocks::clients() {
  std::vector<Client*> clients;
  clients.reserve(workers_.size());
  for (const PlacedWorker& placed : workers_) {
    clients.push_back(placed.worker.get());
  }
  return clients;
}

void MixedLocks::SuspendAliasClients(bool suspend) {
  for (const PlacedWorker& placed : workers_) {
    if (placed.name_space == kAliasName) {
      suspend ? placed.worker->Finish() : placed.worker->Resume();
    }
  }
}

void MixedLocks::OnStateLost(BootTime from) {
  const Discontinuity loss{from, deployment_.site().now()};
  local_discontinuities_.push_back(loss);
  domain_discontinuities_.push_back(loss);
  tokens_at_losses_.insert(highest_token_);
}

void MixedLocks::OnApplied(int region, const core::Batch& batch, const core::Applied& applied) {
  Site& site = deployment_.region(region);
  CountSharing(site, batch, applied);
  std::uint64_t& epoch = domain_epochs_[static_cast<std::size_t>(region)];
  for (const core::Event& event : applied.events) {
    if (site.violation().empty() && deployment_.site().timeline().has_value()) {
      site.Tell(fmt::format("entry {}: {} {}/{} of {} {} {}", batch.index,
                            EventKindName(event.kind), event.name_space, event.resource,
                            event.owner, event.token, CauseName(event.cause)));
    }
    if (event.kind == core::EventKind::kGranted) {
      if (const core::Token last = std::exchange(last_grants_[region], event.token);
          event.token <= last) {
        site.Violated(fmt::format("I2: token {} is granted after {}", event.token, last));
      }
      granted_.insert(event.token);
      highest_token_ = std::max(highest_token_, event.token);
      if (event.name_space == kFencedDomainNamespace) {
        fenced_epochs_[event.token] = epoch;
      } else if (event.name_space == kAliasName) {
        tokens_before_alias_.insert(event.token);
      }
    } else if (event.kind == core::DomainMessages::kBegun && std::stoull(event.value) > 1) {
      epoch = std::stoull(event.value);
      domain_discontinuities_.push_back({site.now(), site.now()});
    } else if (event.kind == core::DomainMessages::kEnded) {
      domain_discontinuities_.push_back({site.now(), site.now()});
    }
  }
  for (const core::Outcome& outcome : applied.outcomes) {
    if (const auto* allotted = std::get_if<core::TokenAllotted>(&outcome)) {
      highest_token_ = std::max(highest_token_, allotted->token);
    }
  }
  if (region == 0 && !agents_.empty()) {
    // One hub stands for those of all processes, so its index must not go back at a restore.
    std::vector<core::Event> events = applied.events;
    hub_.Publish(++published_, batch.wall, events);
  }
}

bool MixedLocks::SharesLocks(const PlacedWorker& a, const PlacedWorker& b) const {
  const auto resolved = [this](const PlacedWorker& placed) -> std::string_view {
    if (alias_in_force_ && placed.name_space == kAliasName) {
      return kAdvisoryDomainNamespace;
    }
    return placed.name_space;
  };
  return resolved(a) == resolved(b);
}

void MixedLocks::OnAccess(const PlacedWorker& placed, const Belief& hold) {
  std::vector<Belief> all;
  for (const PlacedWorker& other : workers_) {
    if (SharesLocks(placed, other)) {
      other.worker->AddBeliefs(hold.resource, all);
    }
  }
  holds_.OnAccess(placed.name_space, hold, std::move(all));
}

const char* MixedLocks::MayOverlap(const std::string& name_space, core::Token a,
                                   core::Token b) const {
  return name_space == kFencedDomainNamespace && fenced_epochs_.at(a) != fenced_epochs_.at(b)
             ? kFencedOverlap
             : nullptr;
}

const char* MixedLocks::MayReject(const std::string& name_space, const Belief& hold,
                                  core::Token fence) const {
  if (fence <= hold.token) {
    const bool joins_older = name_space == kAliasName && hold.shared.has_value() &&
                             tokens_before_alias_.contains(fence) &&
                             !tokens_before_alias_.contains(hold.token);
    return joins_older ? kAliasJoinsGeneration : nullptr;
  }
  const auto loss = tokens_at_losses_.lower_bound(hold.token);
  if (hold.shared.has_value() && loss != tokens_at_losses_.end() && *loss < fence) {
    return kRestoredReaderFenced;
  }
  return MayOverlap(name_space, hold.token, fence);
}

// Tries once to acquire the lock, and releases it again. On failure, `response` says why.
bool MixedLocks::Probe(const PlacedWorker& placed, const std::string& resource,
                       std::string& response) {
  const auto result = std::make_shared<std::string>("no response");
  const auto on_reply = [this, result, region = placed.region, name_space = placed.name_space,
                         resource](engine::Reply&& reply) {
    if (const auto* granted = region::OutcomeIn<core::Granted>(reply)) {
      result->clear();
      deployment_.site().scheduler().In({}, [=, this, lease = granted->lease_id] {
        deployment_.Send(region, core::Command{"p", name_space, core::Release{resource, lease}});
      });
    } else if (const auto* refused = region::OutcomeIn<core::Refused>(reply)) {
      *result = core::RefusalName(refused->code);
    } else if (const auto* error = std::get_if<Error>(&reply.answer)) {
      *result = error->message;
    }
  };
  deployment_.Send(placed.region,
                   AcquireIn(placed.name_space, resource, "probe" + std::to_string(++probes_)),
                   on_reply);
  deployment_.site().RunUntil([&] { return result->empty(); }, kProbeEvery);
  response = *result;
  return result->empty();
}

void MixedLocks::CheckAvailability() {
  Site& site = deployment_.site();
  const BootTime deadline = site.now() + kAvailableWithin;
  for (const PlacedWorker& placed : workers_) {
    for (std::uint64_t i = 0; i < kMixedResources; ++i) {
      const std::string resource = "r" + std::to_string(i);
      std::string response;
      while (site.violation().empty() && !Probe(placed, resource, response)) {
        if (site.now() > deadline) {
          site.Violated(fmt::format("liveness: region {} does not get {}/{}: {}",
                                    MultiRegionSim::NameOf(placed.region), placed.name_space,
                                    resource, response));
        }
      }
    }
  }
}

void MixedLocks::CheckHistories() {
  CheckHistory(kLocalNamespace, logs_[kLocalNamespace].Attempts(false));
  CheckHistory(kAliasName, logs_[kAliasName].Attempts(false));
  for (const char* name : {kAdvisoryDomainNamespace, kFencedDomainNamespace}) {
    // An agent's own responses do not name the domain, so both kinds of attempts belong here.
    std::vector<check::ClientOp> history = logs_[name].all();
    if (std::string_view(name) == kAdvisoryDomainNamespace) {
      const std::vector<check::ClientOp> through_alias = logs_[kAliasName].Attempts(true);
      history.insert(history.end(), through_alias.begin(), through_alias.end());
    }
    CheckHistory(name, history);
  }
}

// The search for one order stops at the first response that it cannot explain. So the parts before
// the first and after the last discontinuity are also checked by themselves, where no exemption for
// a lost state applies.
void MixedLocks::CheckHistory(const std::string& name_space,
                              const std::vector<check::ClientOp>& history) {
  Site& site = deployment_.site();
  Circumstances circumstances{
      core::DomainOf(name_space).empty() ? local_discontinuities_ : domain_discontinuities_,
      name_space == kFencedDomainNamespace, behind_agents_};
  check::ClientCheckOptions options = ClientLog::CheckOptions();
  options.violations_max = std::numeric_limits<std::size_t>::max();
  const auto check_part = [&](const std::vector<check::ClientOp>& ops) {
    for (const check::ClientViolation& violation : JudgeClientHistory(ops, options).violations) {
      if (const char* exemption = ExemptionFor(violation, ops, circumstances)) {
        ++site.counts()[exemption];
      } else {
        AddOperationsToTimeline(site, violation, ops);
        site.Violated(fmt::format("clients' history of {}/{}: {}: {}", name_space,
                                  violation.resource, ClientRuleName(violation.rule),
                                  violation.text));
      }
    }
  };
  check_part(history);
  if (!circumstances.discontinuities.empty()) {
    const BootTime first = circumstances.discontinuities.front().from;
    const BootTime last = circumstances.discontinuities.back().until;
    circumstances.discontinuities.clear();
    check_part(HistoryBefore(history, first));
    check_part(HistoryAfter(history, last + kMixedTtlMax));
  }
}

}  // namespace holdfast::sim
