// Runs several simulated clusters as regions, with a fake global tier and a faulty network.
#include "tools/sim/multi_region.h"

#include <algorithm>
#include <ranges>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "tools/sim/region_node.h"

namespace holdfast::sim {
namespace {

constexpr Duration kRequestTimeout = Seconds(4);

}  // namespace

MultiRegionSim::MultiRegionSim(std::uint64_t seed, int regions, int nodes)
    : dice_(Dice(seed).Split(100)) {
  for (int number = 0; number < regions; ++number) {
    Site* whole = regions_.empty() ? nullptr : &site();
    Cluster& cluster = *regions_.emplace_back(std::make_unique<Cluster>(
        dice_.Next(), nodes, Nastiness{}, Site::PartOf{whole, NameOf(number) + ": "}));
    cluster.options.engine.regional = true;
    cluster.make_interceptor = [this, number](Node& node) {
      region::Options own = options;
      own.name = names.contains(number) ? names.at(number) : NameOf(number);
      return std::make_unique<RegionNode>(*this, number, node, own);
    };
    cluster.on_applied = [this, &cluster](const core::Batch& batch, const core::Applied& applied) {
      const auto releases = [](const core::Command& command) {
        return std::holds_alternative<core::ReleaseDomain>(command.body);
      };
      for (const core::Event& event : applied.events) {
        if (event.kind == core::EventKind::kEnded && (event.cause == core::Cause::kSessionClosed ||
                                                      event.cause == core::Cause::kCancelled)) {
          rules_.OnLeaseEnded(event.capability);
        }
        if (event.kind != core::DomainMessages::kBegun &&
            event.kind != core::DomainMessages::kEnded) {
          continue;
        }
        cluster.Tell(
            fmt::format("{} {} {}", EventKindName(event.kind), event.name_space, event.reason));
        if (event.kind == core::DomainMessages::kBegun &&
            event.reason.contains(core::move_cause::kPlannedMove)) {
          planned_epochs_.emplace(event.name_space, std::stoull(event.value));
        }
        if (event.kind == core::DomainMessages::kEnded &&
            std::any_of(batch.commands.begin(), batch.commands.end(), releases)) {
          cluster.Count("domain released");
          rules_.OnDomainReleased(event.name_space, std::stoull(event.value));
        }
      }
    };
  }
}

// A node needs the scheduler when it is destroyed, and the first region owns the scheduler.
MultiRegionSim::~MultiRegionSim() {
  for (int number = 0; number < size(); ++number) {
    Kill(number);
  }
  while (!regions_.empty()) {
    regions_.pop_back();
  }
}

void MultiRegionSim::Start(int number) {
  for (int node = 0; node < region(number).size(); ++node) {
    if (!region(number).IsUp(node)) {
      region(number).Start(node);
    }
  }
}

void MultiRegionSim::Kill(int number) {
  for (int node = 0; node < region(number).size(); ++node) {
    if (region(number).IsUp(node)) {
      region(number).Kill(node);
    }
  }
}

void MultiRegionSim::LoseLog(int number) {
  Cluster& cluster = region(number);
  for (int node = 0; node < cluster.size(); ++node) {
    cluster.LoseDisk(node);
  }
  cluster.PutEtcdBack(journal::etcd::FakeEtcd(), true);
  cluster.BeginAnotherLog(true);
}

void MultiRegionSim::Cut(int from, int to, Duration duration) {
  BootTime& until = cut_until_[{from, to}];
  until = std::max(until, now() + duration);
}

void MultiRegionSim::CutOff(int place, Duration duration) {
  for (int other = kTier; other < size(); ++other) {
    Cut(place, other, duration);
    Cut(other, place, duration);
  }
}

void MultiRegionSim::Slow(int place, Duration more, Duration duration) {
  slow_[place] = {more, now() + duration};
}

void MultiRegionSim::Heal() {
  cut_until_.clear();
  slow_.clear();
  tier_down_until_ = BootTime{};
}

bool MultiRegionSim::IsConnected(int from, int to) {
  const auto cut = cut_until_.find({from, to});
  return cut == cut_until_.end() || now() >= cut->second;
}

Duration MultiRegionSim::Delay(int from, int to) {
  Duration delay = latency + dice_.UpTo(latency / 10);
  for (const int place : {from, to}) {
    if (const auto slow = slow_.find(place); slow != slow_.end() && now() < slow->second.until) {
      delay += slow->second.more;
    }
  }
  return delay;
}

void MultiRegionSim::RunInTier(const etcd::Txn& txn,
                               const std::function<void(etcd::TxnResult&&)>& then) {
  constexpr Duration kEtcdRequestTimeout = Seconds(7);  // etcd drops a request after this time.
  if (now() < tier_down_until_) {
    if (tier_down_until_ - now() < kEtcdRequestTimeout) {
      site().scheduler().At(tier_down_until_, [this, txn, then] { RunInTier(txn, then); });
    }
    return;
  }
  etcd::TxnResult result = tier_.Run(txn);
  site().scheduler().Note(static_cast<std::uint64_t>(result.revision));
  then(std::move(result));
  for (const auto& [place, node] : nodes_) {
    node->PushWatchEvents();
  }
}

void MultiRegionSim::ReplaceTier(const journal::etcd::FakeEtcd& by) {
  tier_ = by;
  for (const auto& [place, node] : nodes_) {
    node->EndWatch();
  }
}

void MultiRegionSim::Send(int number, EngineRequest request, OnReply reply) {
  const auto once = [reply =
                         std::make_shared<OnReply>(std::move(reply))](engine::Reply&& response) {
    if (*reply) {
      std::exchange(*reply, {})(std::move(response));
    }
  };
  Cluster& cluster = region(number);
  int node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(cluster.size())));
  for (int i = 0; i < cluster.size() && (!cluster.IsUp(node) || cluster.IsPaused(node)); ++i) {
    node = (node + 1) % cluster.size();
  }
  const int incarnation = cluster.LifeOf(node);
  const auto later = [this, once](engine::Reply&& response) {
    site().scheduler().In(Millis(1), [once, kept = std::make_shared<engine::Reply>(
                                                std::move(response))] { once(std::move(*kept)); });
  };
  const bool runs = cluster.IsUp(node) && !cluster.IsPaused(node);
  const std::uint64_t served = runs ? cluster.Serve(node, std::move(request), later) : 0;
  site().scheduler().In(
      runs ? kRequestTimeout : Millis(100), [&cluster, node, incarnation, served, once] {
        if (served != 0 && cluster.LifeOf(node) == incarnation) {
          cluster.Post(node, [&cluster, node, served] { cluster.Abandon(node, served); });
        }
        once({0, DeadlineExceededError("no answer")});
      });
}

engine::Reply MultiRegionSim::Call(int number, EngineRequest request) {
  std::optional<engine::Reply> reply;
  Send(number, std::move(request),
       [&reply](engine::Reply&& response) { reply = std::move(response); });
  site().RunUntil([&] { return reply.has_value(); }, 2 * kRequestTimeout);
  return std::move(reply).value_or(engine::Reply{});
}

std::vector<check::DomainRules::Owner> MultiRegionSim::ListServingRegions(
    const std::string& domain) const {
  std::vector<check::DomainRules::Owner> serving;
  for (const auto& [place, node] : nodes_) {
    if (const std::uint64_t epoch = node->router().ServedEpoch(domain); epoch != 0) {
      serving.push_back({NameOf(place.first), epoch});
    }
  }
  return serving;
}

std::uint64_t MultiRegionSim::ServedEpoch(int number, const std::string& domain) const {
  std::uint64_t epoch = 0;
  for (const check::DomainRules::Owner& owner : ListServingRegions(domain)) {
    epoch = owner.region == NameOf(number) ? std::max(epoch, owner.epoch) : epoch;
  }
  return epoch;
}

int MultiRegionSim::ServingRegion(const std::string& domain) const {
  const std::vector<check::DomainRules::Owner> serving = ListServingRegions(domain);
  return serving.empty() ? -1 : serving.front().region.front() - 'a';
}

bool MultiRegionSim::HasOnlyMoved(const std::string& domain, std::uint64_t from,
                                  std::uint64_t to) const {
  return std::ranges::all_of(std::views::iota(from + 1, to + 1), [&](std::uint64_t epoch) {
    return planned_epochs_.contains({domain, epoch});
  });
}

engine::WatchHub& MultiRegionSim::WatchesOf(int number, int node) {
  return nodes_.at({number, node})->watches();
}

engine::RegionStats MultiRegionSim::StatsOf(int number, int node) const {
  return nodes_.at({number, node})->Stats();
}

void MultiRegionSim::ReportViolation(const std::string& violation) {
  if (checks && !violation.empty()) {
    site().Violated(violation);
  }
}

}  // namespace holdfast::sim
