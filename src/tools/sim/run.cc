#include "tools/sim/run.h"

#include <algorithm>
#include <exception>
#include <memory>
#include <optional>
#include <stdexcept>
#include <utility>

#include <fmt/core.h>

#include "common/base/check_handler.h"
#include "tools/sim/agents_run.h"
#include "tools/sim/cluster.h"
#include "tools/sim/copy_checker.h"
#include "tools/sim/disaster.h"
#include "tools/sim/faults.h"
#include "tools/sim/fleet_run.h"
#include "tools/sim/load.h"
#include "tools/sim/mixed_run.h"
#include "tools/sim/regions_run.h"
#include "tools/sim/rolling_upgrade.h"
#include "tools/sim/server.h"

namespace holdfast::sim {
namespace {

constexpr int kFirstNodes = 3;
constexpr Duration kStep = Millis(250);
constexpr Duration kSettle = Seconds(6);  // what is down, cut off or paused comes back
constexpr Duration kLiveWithin = Seconds(30);
constexpr std::uint64_t kManySnapshots = 20'000;  // so many bytes of log between them
constexpr Duration kFaultsMin = Seconds(60);
constexpr std::uint64_t kOperationsMin = 1000;

class Life {
 public:
  explicit Life(const RunOptions& options) : options_(options), dice_(Dice(options.seed).Split(1)) {
    if (options.seed % 4 == 0) {
      MakeServer();
    } else {
      MakeCluster();
    }
    loads_ = MakeLoads(*site_, options.clients, dice_);
    for (const auto& load : loads_) {
      const std::vector<Client*> clients = load->clients();
      clients_.insert(clients_.end(), clients.begin(), clients.end());
    }
    faults_ = std::make_unique<Faults>(*site_, cluster_, server_, clients_, dice_.Split(2),
                                       options.without);
    if (cluster_ != nullptr && (faults_->enabled().contains("snapshot damaged") ||
                                faults_->enabled().contains("snapshot sync failed"))) {
      cluster_->options.snapshot_bytes = std::min(cluster_->options.snapshot_bytes, kManySnapshots);
    }
    site_->on_applied = [this](const core::Batch& batch, const core::Applied& applied) {
      OnApplied(batch, applied);
    };
    if (options.timeline) {
      site_->KeepTimeline();
    }
    if (cluster_ != nullptr) {
      disaster_ = std::make_unique<Disaster>(*cluster_, dice_.Split(3), options.faults_for);
    }
  }

  RunResult Run() {
    for (int node = 0; node < site_->size(); ++node) {
      if (node < kFirstNodes) {
        site_->Start(node);
      } else {
        site_->scheduler().In(dice_.UpTo(options_.faults_for / 2), [this, node] { Join(node); });
      }
    }
    const BootTime begun = site_->now();
    for (const auto& load : loads_) {
      load->Prepare();
    }
    if (cluster_ != nullptr) {
      cluster_->SetNastiness(faults_->DrawNastiness());
    }
    for (Client* client : clients_) {
      client->SetFaultRates(faults_->DrawClientFaultRates());
      client->Start();
    }
    if (upgrade_.has_value()) {
      upgrade_->Schedule(std::max(options_.faults_for - Passed(begun), Duration{}));
    }
    while (Passed(begun) < options_.faults_for && Sound()) {
      faults_->StrikeWhatIsDue();
      if (disaster_ != nullptr) {
        disaster_->TakeBackupWhenDue();
      }
      site_->RunFor(kStep);
    }
    const BootTime healed = site_->now();
    if (Sound()) {
      Heal();
    }
    return Result(begun, healed);
  }

 private:
  bool Sound() const { return site_->violation().empty(); }
  Duration Passed(BootTime since) const { return site_->now() - since; }

  void Join(int node) {
    if (site_->LifeOf(node) == 0) {
      site_->Count("cluster grown");
      site_->Start(node);
    }
  }

  void MakeCluster() {
    auto cluster =
        std::make_unique<Cluster>(options_.seed, options_.seed % 8 == 5 ? 5 : kFirstNodes);
    cluster_ = cluster.get();
    cluster->options.snapshot_bytes = dice_.OneIn(3)   ? 3'000
                                      : dice_.OneIn(2) ? kManySnapshots
                                                       : 1 << 20;
    cluster->options.has_own_etcd = true;
    cluster->options.alive_for = Seconds(4);
    if (dice_.Split(6).OneIn(3)) {
      upgrade_.emplace(*cluster, kFirstNodes, dice_.Split(5));
    }
    // Batches of several fragments, of which a deposed leader may have written some.
    cluster->options.engine.entry_bytes_max = dice_.OneIn(2) ? 200 : 1 << 20;
    site_ = std::move(cluster);
  }

  void MakeServer() {
    auto server = std::make_unique<Server>(options_.seed);
    server_ = server.get();
    server->snapshot_bytes = dice_.OneIn(2) ? 20'000 : 1 << 20;
    server->options.entry_bytes_max = dice_.OneIn(2) ? 200 : 1 << 20;
    site_ = std::move(server);
  }

  void OnApplied(const core::Batch& batch, const core::Applied& applied) {
    for (const core::Event& event : applied.events) {
      site_->Tell(fmt::format("entry {}: {} {}{} {} {}", batch.index, EventKindName(event.kind),
                              event.resource, event.owner.empty() ? "" : " of " + event.owner,
                              event.token, CauseName(event.cause)));
      if (event.kind == core::EventKind::kGranted) {
        highest_token_ = std::max(highest_token_, event.token);
      }
    }
    for (const core::Outcome& outcome : applied.outcomes) {
      if (const auto* rise = std::get_if<core::FeatureLevelSet>(&outcome)) {
        feature_level_ = rise->level;
        site_->Tell(fmt::format("entry {}: feature level {}", batch.index, rise->level));
      }
    }
    for (const auto& load : loads_) {
      load->OnApplied(batch, applied);
    }
  }

  std::string Unfinished() const {
    std::string text;
    for (const Client* client : clients_) {
      text += client->Idle() ? "" : "; " + client->Describe();
    }
    return text;
  }

  void Heal() {
    if (cluster_ != nullptr) {
      cluster_->SetNastiness({});
    }
    for (Client* client : clients_) {
      client->SetFaultRates({});
      client->Finish();
    }
    site_->RunFor(kSettle);
    faults_->Heal();
    const auto live = [this] {
      return site_->Serves() && std::all_of(clients_.begin(), clients_.end(),
                                            [](const Client* c) { return c->Idle(); });
    };
    if (!site_->RunUntil(live, kLiveWithin)) {
      site_->Violated(site_->Serves() ? "liveness: a client does not come to its end" + Unfinished()
                                      : "liveness: nobody serves after the faults have stopped");
    }
    CheckNodes();
    recovered_at_ = site_->now();
    CheckNewestLevel();
    for (const auto& load : loads_) {
      load->CheckAtEnd();
    }
    if (cluster_ != nullptr && Sound()) {
      CheckCopies(*cluster_);
      CheckNodes();
    }
    if (disaster_ != nullptr && Sound()) {
      disaster_->Strike(dice_.OneIn(4), highest_token_);
    }
  }

  void CheckNodes() {
    for (int node = 0; node < site_->size(); ++node) {
      if (!site_->RunUntil([&] { return site_->WhyBehind(node).empty(); }, kLiveWithin)) {
        site_->Violated("liveness: " + site_->WhyBehind(node));
        return;
      }
      if (cluster_ != nullptr) {
        const engine::MemberStatus status = cluster_->member(node).Look();
        site_->counts()["unknown append"] += status.unknown_appends;
        site_->counts()["takeover"] += status.takeovers;
        site_->counts()["takeover refused by its rate limit"] += status.takeovers_held_back;
      }
    }
  }

  void CheckNewestLevel() {
    const auto has_risen = [this] { return feature_level_ == core::kFeatureLevelMax; };
    if (Sound() && !site_->RunUntil(has_risen, kLiveWithin)) {
      site_->Violated(fmt::format("liveness: the log stays at feature level {}", feature_level_));
    }
  }

  RunResult Result(BootTime begun, BootTime healed) {
    RunResult result;
    result.seed = options_.seed;
    result.violation = site_->violation();
    result.simulated = Passed(begun);
    result.recovered_in = std::max(recovered_at_, healed) - healed;
    for (const Client* client : clients_) {
      result.operations += client->operations();
    }
    result.events = site_->scheduler().events();
    result.enabled = faults_->enabled();
    result.counts = site_->counts();
    if (result.enabled.contains("slow network")) {
      result.counts["slow network"] = 1;
    }
    result.trace = site_->scheduler().trace();
    if (site_->timeline().has_value()) {
      result.timeline = *site_->timeline();
    }
    result.lacks = WhatLacks(result);
    return result;
  }

  std::string WhatLacks(const RunResult& result) const {
    if (options_.faults_for < kFaultsMin) {
      return "time";
    }
    if (result.operations < kOperationsMin) {
      return "operations";
    }
    for (const std::string& name : result.enabled) {
      if (const auto count = result.counts.find(name);
          count == result.counts.end() || count->second == 0) {
        return name;
      }
    }
    return {};
  }

  const RunOptions& options_;
  Dice dice_;
  std::unique_ptr<Site> site_;
  Cluster* cluster_ = nullptr;
  Server* server_ = nullptr;
  std::vector<std::unique_ptr<Load>> loads_;
  std::vector<Client*> clients_;  // of all loads
  std::unique_ptr<Faults> faults_;
  std::unique_ptr<Disaster> disaster_;     // of a cluster
  std::optional<RollingUpgrade> upgrade_;  // of some clusters
  core::Token highest_token_ = 0;          // that the log has granted
  std::uint32_t feature_level_ = 1;        // of the log
  BootTime recovered_at_{};
};

}  // namespace

RunResult Run(const RunOptions& options) {
  SetCheckHandler([](const std::string& what) { throw std::logic_error("broken check: " + what); });
  try {
    return options.kind == RunKind::kRegions  ? RunRegions(options)
           : options.kind == RunKind::kAgents ? RunAgents(options)
           : options.kind == RunKind::kMixed  ? RunMixed(options)
           : options.kind == RunKind::kFleet  ? RunFleet(options)
                                              : Life(options).Run();
  } catch (const std::exception& error) {
    RunResult result;
    result.seed = options.seed;
    result.violation = std::string("liveness: a process ends by itself: ") + error.what();
    return result;
  }
}

const std::vector<std::string>& FaultClasses() {
  return Faults::Classes();
}

const std::vector<std::string>& RareEvents() {
  static const std::vector<std::string> events = {"leader deposed",
                                                  "deposed while in flight",
                                                  "leadership begun",
                                                  "leadership lost and regained",
                                                  "takeover refused by its rate limit",
                                                  "unknown append",
                                                  "unknown append found applied",
                                                  "watch behind a compaction",
                                                  "standby behind the trim",
                                                  "snapshot installed",
                                                  "snapshot copied",
                                                  "snapshot copy failed",
                                                  "known extent not copied",
                                                  "damaged snapshot found",
                                                  "damaged etcd value read",
                                                  "cluster grown",
                                                  "last node upgraded",
                                                  "snapshot with extents installed",
                                                  "crash at each step of a snapshot with extents",
                                                  "extent missing",
                                                  "extent damaged",
                                                  "second copy of an extent left",
                                                  "snapshot source unavailable",
                                                  "snapshot resumed from another source",
                                                  "session in jeopardy",
                                                  "jeopardy to safe",
                                                  "hold lost",
                                                  "waiter attached again",
                                                  "waiter queued again",
                                                  "connection to an unready node replaced",
                                                  "mass expiry",
                                                  "shared grant",
                                                  "access beside another holder",
                                                  "hand-over to several readers",
                                                  "reader refused behind a waiter",
                                                  "request refused by another holder's limit",
                                                  "request refused by holders_per_resource",
                                                  "slot skipped in its lock-delay",
                                                  "former holder refused only by its slot",
                                                  "one of several holders broken",
                                                  "several holders broken",
                                                  "value proclaimed",
                                                  "former leader's value refused",
                                                  "revoked token known to a node",
                                                  "job found done",
                                                  "former holder's run refused",
                                                  "change of keys found made",
                                                  "take spent without a response",
                                                  "take admitted without the service",
                                                  "refusal cached",
                                                  "key limit reached",
                                                  "charge capped",
                                                  "plans set",
                                                  "turn reserved",
                                                  "refund for another window",
                                                  "local bucket evicted",
                                                  "old token refused by a resource",
                                                  "process ended by a failed sync",
                                                  "append refused by a full disk",
                                                  "damaged disk refused",
                                                  "damaged disk harmless",
                                                  "token floor used",
                                                  "token floor required",
                                                  "etcd restored from a backup",
                                                  "etcd's files put back",
                                                  "log deleted",
                                                  "snapshot written"};
  return events;
}

}  // namespace holdfast::sim
