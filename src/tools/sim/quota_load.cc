// Plays the administrator and the coordinator of the quota workload, and checks what the agents
// admit.
#include "tools/sim/quota_load.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include <fmt/core.h>

#include "tools/sim/exemptions.h"

namespace holdfast::sim {
namespace {

constexpr std::size_t kQueriesPerRound = 16;
constexpr Duration kDecideEach = Millis(100);
constexpr Duration kSetEach = Seconds(2);
constexpr Duration kLastRun = Seconds(30);
// The last part of kLastRun, after the shares have moved.
constexpr Duration kMeasured = Seconds(10);

constexpr std::uint64_t kDemand = 100;  // The most requests per second of one agent.

}  // namespace

QuotaLoad::QuotaLoad(Site& site, const Dice& dice, Reserve reserve)
    : site_(site), dice_(dice), reserve_(reserve) {
  pools_["strict"].spec = AnySpec();
  core::PoolSpec& reserved = pools_["reserved"].spec = AnySpec();
  reserved.reserve = reserve == Reserve::kAlways ? reserved.limit.burst / 10 : 0;
  for (const auto& [id, region] : std::vector<std::pair<std::string, std::string>>{
           {"a1", "a"}, {"a2", "a"}, {"b1", "b"}, {"c1", "c"}}) {
    agents_.push_back(std::make_unique<QuotaAgent>(
        site, log_, QuotaAgent::Options{id, region, {"strict", "reserved"}},
        dice.Split(agents_.size() + 1)));
    agents_.back()->SetDemand(dice_.Below(kDemand));
    agents_.back()->on_admitted = std::bind_front(&QuotaLoad::Admit, this, id);
    if (dice.Split(10 + agents_.size()).OneIn(2)) {
      agents_.back()->leader_to_avoid = [this] { return leader_; };
    }
  }
  site.on_leader_applied = std::bind_front(&QuotaLoad::OnLeaderApplied, this);
}

std::vector<Client*> QuotaLoad::clients() {
  std::vector<Client*> clients;
  for (const auto& agent : agents_) {
    clients.push_back(agent.get());
  }
  return clients;
}

core::PoolSpec QuotaLoad::AnySpec() {
  core::PoolSpec spec;
  spec.limit = {(1 + dice_.Below(10)) * 10 * kOneToken, (1 + dice_.Below(10)) * 20 * kOneToken};
  spec.regions = {{"a", 1, {}}, {"b", 2, {}}, {"c", 1, {}}};
  spec.lease = Seconds(3);
  return spec;
}

void QuotaLoad::SubmitAsAdmin(int node, const core::CommandBody& body) {
  site_.Serve(node, core::Command{"admin", "default", body}, [](engine::Reply&& /*reply*/) {});
}

void QuotaLoad::Prepare() {
  while (!prepared_) {
    for (int node = site_.size() - 1; node >= 0; --node) {
      SubmitAsAdmin(node, core::SetPool{"strict", pools_["strict"].spec});
    }
    site_.RunFor(Millis(500));
  }
  UpdatePools();
  Coordinate();
}

// This and Coordinate() do what quota::CoordinatorThread does in a server.
void QuotaLoad::OnLeaderApplied(int node, const core::Batch& batch, const core::Applied& applied) {
  leader_ = node;
  NodeCoordinator& own = coordinators_[node];
  own.now = batch.time;
  if (std::exchange(own.epoch, batch.epoch) != batch.epoch) {
    own.coordinator = quota::Coordinator();  // A new leader knows no demand.
  }
  for (const quota::PoolChange& change : quota::FindPoolChanges(batch, applied)) {
    own.coordinator.OnPoolChange(change);
  }
  for (const auto& report : quota::FindReports(applied)) {
    own.coordinator.RecordDemand(report->name_space, report->agent, report->region, report->demand,
                                 own.now);
  }
}

void QuotaLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const auto* set = std::get_if<core::SetPool>(&batch.commands[i].body);
    const auto* outcome = std::get_if<core::PoolSet>(&applied.outcomes[i]);
    if (set != nullptr && outcome != nullptr && outcome->accepted) {
      OnPoolSet(pools_[set->pool], set->spec, outcome->in_force);
      prepared_ = true;
    }
    if (const auto* offered = std::get_if<core::QuotaOffered>(&applied.outcomes[i]);
        offered != nullptr && !offered->offers.empty()) {
      pools_[offered->offers.front().offer.pool].awaits_offer = false;
    }
  }
}

void QuotaLoad::OnPoolSet(Pool& pool, const core::PoolSpec& applied, const QuotaSize& in_force) {
  pool.largest = {std::max(pool.largest.rate, in_force.rate),
                  std::max(pool.largest.burst, in_force.burst)};
  pool.checker.SetInForce(site_.now(), pool.awaits_offer ? pool.largest : in_force,
                          site_.now() - pool.changed_at.value_or(site_.now()));
  if (applied == pool.spec) {
    pool.changed_at.reset();
  }
}

void QuotaLoad::OnStateLost() {
  coordinators_.clear();
  site_.Count(kRestoredLimit);
  for (auto& [name, pool] : pools_) {
    pool.awaits_offer = true;
    pool.checker.SetInForce(site_.now(), pool.largest);
  }
}

void QuotaLoad::UpdatePools() {
  for (auto& [name, pool] : pools_) {
    if (!ending_ && dice_.OneIn(10)) {
      pool.spec = AnySpec();
      pool.changed_at = pool.changed_at.value_or(site_.now());
      pool.spec.funded = dice_.OneIn(2);
      pool.spec.reserve =
          name == "reserved" && reserve_ != Reserve::kNever ? pool.spec.limit.burst / 10 : 0;
      site_.Count("quota changed");
    }
    if (site_.IsUp(leader_) && !site_.IsPaused(leader_)) {
      SubmitAsAdmin(leader_, core::SetPool{name, pool.spec});
    }
  }
  site_.scheduler().In(kSetEach, [this] { UpdatePools(); });
}

void QuotaLoad::Coordinate() {
  for (auto& [node, own] : coordinators_) {
    if (!site_.IsUp(node) || site_.IsPaused(node)) {
      continue;
    }
    for (const core::DescribePool& query : own.coordinator.TakePoolQueries(kQueriesPerRound)) {
      site_.Serve(node, core::Query(query), [this, at = node, query](engine::Reply&& reply) {
        if (const auto* view = std::get_if<core::View>(&reply.answer)) {
          Decide(at, std::get<core::PoolView>(*view));
        } else {
          coordinators_[at].coordinator.OnQueryFailed(query);
        }
      });
    }
  }
  site_.scheduler().In(kDecideEach, [this] { Coordinate(); });
}

// The offer has no effect unless the node still leads.
void QuotaLoad::Decide(int node, const core::PoolView& pool) {
  NodeCoordinator& own = coordinators_[node];
  if (const auto offer = own.coordinator.DecideOffers("default", pool, own.now)) {
    site_.Serve(node, core::Command{"", "default", *offer}, [](engine::Reply&& /*reply*/) {});
  }
}

void QuotaLoad::Admit(const std::string& agent, const std::string& pool, MilliTokens cost) {
  pools_[pool].admitting_agents.insert(agent);
  if (!pools_[pool].checker.Admit(site_.now(), cost)) {
    site_.Violated(fmt::format("I11: all agents together admit more of {} than R t + B", pool));
  }
}

void QuotaLoad::CheckAtEnd() {
  ending_ = true;
  Pool& pool = pools_["strict"];
  for (const auto& agent : agents_) {
    agent->SetDemand(4 * kDemand);
    agent->Start();
  }
  site_.RunFor(kLastRun - kMeasured);
  const std::uint64_t before = pool.checker.admitted();
  pool.admitting_agents.clear();
  site_.RunFor(kMeasured);
  for (const auto& agent : agents_) {
    if (!pool.admitting_agents.contains(agent->id())) {
      site_.Violated(fmt::format("liveness: the agent {} has demand but no lease", agent->id()));
    }
  }
  const std::uint64_t admitted = pool.checker.admitted() - before;
  const std::uint64_t allowed =
      pool.spec.limit.rate * static_cast<std::uint64_t>(kMeasured / Seconds(1));
  if (admitted < allowed / 10 * 9) {
    site_.Violated(
        fmt::format("liveness: of a quota of {} only {} are admitted", allowed, admitted));
  }
  for (const auto& agent : agents_) {
    agent->Finish();
  }
  site_.RunFor(kSetEach);
}

}  // namespace holdfast::sim
