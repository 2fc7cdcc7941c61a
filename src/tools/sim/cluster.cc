#include "tools/sim/cluster.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/planted.h"
#include "service/journal/layout.h"
#include "service/journal/snapshot_store.h"
#include "tools/sim/node.h"
#include "tools/sim/snapshot_checker.h"

namespace holdfast::sim {
namespace {

constexpr std::uint64_t kBehindAtMost = 10;  // entries, of a node that follows

}  // namespace

using engine::EngineInput;
using engine::Reply;
using engine::Role;
using engine::Route;

core::Command AcquireOf(std::string resource, std::string id, Duration ttl) {
  core::Acquire acquire;
  acquire.resource = std::move(resource);
  acquire.request_id = std::move(id);
  acquire.ttl = ttl;
  return core::Command{"p", "default", acquire};
}

Cluster::Cluster(std::uint64_t seed, int nodes, const Nastiness& nastiness, PartOf part)
    : Site(seed, std::move(part)), nastiness_(nastiness) {
  options.prefix = "/t";
  for (int i = 0; i < nodes; ++i) {
    nodes_.push_back(std::make_unique<Node>(*this, i));
  }
}

Cluster::~Cluster() = default;

engine::Member& Cluster::member(int node) {
  return *At(node).member;
}

Clock& Cluster::clock(int node) {
  return At(node);
}

bool Cluster::IsUp(int node) const {
  return At(node).up();
}

int Cluster::LifeOf(int node) const {
  return At(node).life;
}

int Cluster::Leader() const {
  int leader = -1;
  std::uint64_t epoch = 0;
  for (const auto& node : nodes_) {
    if (node->up() && node->member->role() == Role::kLeading && node->paused_until <= now() &&
        node->member->Look().epoch >= epoch) {
      epoch = node->member->Look().epoch;
      leader = node->number;
    }
  }
  return leader;
}

void Cluster::Start(int number) {
  Node& node = At(number);
  engine::MemberOptions own = options;
  own.name = node.Address();
  own.address = node.Address();
  own.client_address = node.Address();
  own.zone = "zone" + std::to_string(number);
  own.feature_level_max = node.feature_level_max.value_or(options.feature_level_max);
  own.incarnation = static_cast<std::uint64_t>(++node.life);
  node.StartProcess(own);
  Deliver(node, [](Node&) {});  // its machine may be paused
}

void Cluster::SetFeatureLevelMax(int node, std::uint32_t level) {
  At(node).feature_level_max = level;
}

void Cluster::Kill(int node) {
  At(node).EndProcess();
  At(node).files->CrashProcess();
}

void Cluster::CutPower(int node) {
  At(node).EndProcess();
  At(node).files->CrashPower(dice_.Next(), storage::FateOdds{.garbled = 0});
}

storage::SimulatedFileSystem& Cluster::disk(int node) {
  return *At(node).files;
}

void Cluster::LoseDisk(int node) {
  At(node).has_bad_disk = true;
  At(node).files = std::make_unique<storage::SimulatedFileSystem>();
}

void Cluster::PutDiskBack(int node, const storage::SimulatedFileSystem& then) {
  At(node).has_bad_disk = true;
  At(node).files = std::make_unique<storage::SimulatedFileSystem>(then);
}

void Cluster::BeginAnotherLog(bool from_its_beginning) {
  slots_.clear();
  beats_.clear();
  rises_ = {};
  traces_.clear();
  checker_.reset();
  if (from_its_beginning) {
    checker_.emplace();
  }
}

void Cluster::Pause(int node, Duration duration) {
  At(node).paused_until = now() + duration;
}

bool Cluster::IsPaused(int node) const {
  return At(node).paused_until > now();
}

void Cluster::CutOff(int node, Duration duration) {
  At(node).cut_off_until = now() + duration;
}

void Cluster::CutPeers(int node, Duration duration) {
  At(node).peers_cut_until = now() + duration;
}

void Cluster::CutPair(int a, int b, Duration duration) {
  pairs_cut_until_[std::minmax(a, b)] = now() + duration;
}

bool Cluster::Apart(const Node& a, const Node& b) const {
  const auto pair = pairs_cut_until_.find(std::minmax(a.number, b.number));
  return now() < a.peers_cut_until || now() < b.peers_cut_until ||
         (pair != pairs_cut_until_.end() && now() < pair->second);
}

bool Cluster::DamageSnapshot(int node) {
  storage::SimulatedFileSystem& files = *At(node).files;
  const Result<std::vector<std::uint64_t>> kept =
      journal::SnapshotStore(files, kDataDirectory).List();
  if (!kept.ok() || kept->empty()) {
    return false;
  }
  At(node).has_bad_disk = true;
  std::string path =
      journal::PathIn(kDataDirectory, journal::SnapshotName(kept->at(dice_.Below(kept->size()))));
  if (const std::vector<std::string> extents = ExtentPaths(files, kDataDirectory);
      !extents.empty() && !dice_.OneIn(3)) {
    path = extents[dice_.Below(extents.size())];
    if (dice_.OneIn(2)) {
      Count("extent missing");
      return files.Remove(path).ok() && files.SyncDirectory(kDataDirectory).ok();
    }
    Count("extent damaged");
  }
  const auto file = files.Open(path, true);
  const auto bit = static_cast<unsigned>(dice_.Below(8));
  files.FlipBit(path, dice_.Below(*(*file)->Size()), bit);
  return true;
}

void Cluster::SetClock(int node, const ClockFault& fault) {
  At(node).clocks.Set(now(), fault);
}

void Cluster::Deliver(Node& node, std::function<void(Node&)> input) {
  const int life = node.life;
  scheduler_.At(node.paused_until, [this, &node, life, input = std::move(input)] {
    if (node.life != life || !node.up()) {
      return;
    }
    if (node.paused_until > now()) {
      Deliver(node, input);
      return;
    }
#ifdef HOLDFAST_PLANTED_BUGS
    PlantedNode() = node.number;  // a standby applies what it hears here, not in its turn
#endif
    input(node);
    Turn(node);
  });
}

void Cluster::Post(int node, std::function<void()> input) {
  Deliver(At(node), [input = std::move(input)](Node&) { input(); });
}

// After every input of a node, and when it wants to be woken.
void Cluster::Turn(Node& node) {
  if (!node.up() || node.paused_until > now()) {
    return;
  }
  node.Turn();
  const BootTime wake = std::max(node.clocks.TrueTime(node.NextWake()), now() + Millis(1));
  if (node.turn_at <= now() || wake < node.turn_at) {
    node.turn_at = wake;
    const int life = node.life;
    scheduler_.At(wake, [this, &node, life, wake] {
      if (node.life == life && node.turn_at == wake) {
        Deliver(node, [](Node&) {});
      }
    });
  }
}

void Cluster::Applied(const core::Batch& batch, const core::Applied& applied,
                      const core::Machine& machine) {
  const auto [known, added] = traces_.emplace(batch.index, machine.trace());
  if (!added) {
    if (known->second != machine.trace()) {
      Violated(fmt::format("I10: two nodes differ after entry {}", batch.index));
    }
    return;
  }
  if (known != std::prev(traces_.end())) {
    Violated(fmt::format("I5: a batch appeared in the past, at entry {}", batch.index));
  }
  CheckRise(batch);
  Observe(batch, applied, machine);
}

std::string Cluster::WhyBehind(int node) {
  if (!IsUp(node)) {
    return "a node is down";
  }
  if (member(node).role() == Role::kFailed) {
    return "a node failed: " + member(node).error().message;
  }
  if (member(node).machine().index() + kBehindAtMost < applied()) {
    return fmt::format("a node does not follow, it is {} at {} of {}",
                       engine::RoleName(member(node).role()), member(node).machine().index(),
                       applied());
  }
  return {};
}

bool Cluster::ProposeAny(std::uint64_t tag, EngineRequest request) {
  for (const auto& node : nodes_) {  // also at one that does not know yet that it is deposed
    if (node->up() && node->member->RouteOf() == Route::kHere && node->paused_until <= now()) {
      node->member->Accept(
          {EngineInput::Kind::kPropose, kTestFront, engine::Proposal{tag, std::move(request)}});
      Turn(*node);
      return true;
    }
  }
  return false;
}

bool Cluster::Propose(std::uint64_t tag, core::Command command) {
  return ProposeAny(tag, std::move(command));
}

bool Cluster::Ask(std::uint64_t tag, core::Query query) {
  return ProposeAny(tag, std::move(query));
}

std::optional<Reply> Cluster::TakeReply(std::uint64_t tag) {
  const auto found = replies_.find(tag);
  if (found == replies_.end()) {
    return std::nullopt;
  }
  std::optional<Reply> reply = std::move(found->second);
  replies_.erase(found);
  return reply;
}

std::uint64_t Cluster::Serve(int number, EngineRequest request, OnReply reply,
                             engine::Source source, std::uint64_t identities_revision) {
  Node& node = At(number);
  const std::uint64_t tag = ++served_;
  if (!node.up()) {
    return tag;  // The request is lost.
  }
  node.open.emplace(tag, std::move(reply));
  node.Take(
      {EngineInput::Kind::kPropose, kClientFront,
       engine::Proposal{
           .tag = tag, .request = std::move(request), .identities_revision = identities_revision}},
      source);
  Turn(node);
  return tag;
}

void Cluster::Abandon(int number, std::uint64_t tag) {
  Node& node = At(number);
  if (node.up() && node.open.erase(tag) > 0) {
    node.Take({EngineInput::Kind::kAbandon, kClientFront, engine::Proposal{tag, {}}},
              engine::Source::kClient);
    Turn(node);
  }
}

}  // namespace holdfast::sim
