#include "tools/sim/lock_load.h"

#include <algorithm>
#include <variant>

#include <fmt/core.h>

#include "common/base/id.h"
#include "tools/sim/cluster.h"
#include "tools/sim/lock_probe.h"
#include "tools/sim/sharing.h"

namespace holdfast::sim {
namespace {

// A batch that expires this many leases, out of eight resources, counts as a mass expiry.
constexpr std::ptrdiff_t kMassExpiry = 4;

}  // namespace

LockLoad::LockLoad(Site& site, int clients, const Dice& dice, bool shares)
    : site_(site), options_(Worker::OptionsFor(shares)), dice_(dice.Split(9)) {
  if (auto* cluster = dynamic_cast<Cluster*>(&site); cluster != nullptr && dice_.OneIn(2)) {
    balancer_ = std::make_unique<Balancer>(*cluster, dice_.Split(1));
  }
  for (int i = 0; i < clients; ++i) {
    workers_.push_back(std::make_unique<Worker>(
        site, resources_, log_, i, dice.Split(10 + static_cast<std::uint64_t>(i)), options_));
    workers_.back()->was_granted = [this](const std::string& lease, std::uint64_t token) {
      return granted_.contains({lease, token});
    };
    workers_.back()->on_access = [this](const Belief& hold) {
      holds_.OnAccess("default", hold, BeliefsAbout(hold.resource));
    };
    if (balancer_ != nullptr && i % 4 != 3) {
      workers_.back()->UseBalancer(*balancer_);
    }
  }
}

std::vector<Client*> LockLoad::clients() {
  std::vector<Client*> clients;
  for (const auto& worker : workers_) {
    clients.push_back(worker.get());
  }
  return clients;
}

// A lock-delay would hide a client that acts for too long. Without one, the next client gets the
// lock exactly at the deadline. Only runs with shared locks may have one, to see what it reserves.
void LockLoad::Prepare() {
  core::ChangeNamespace change;
  change.name = "default";
  change.patch.protection = core::Guarantee::kFenced;
  change.patch.lock_delay = Duration::zero();
  if (dice_.OneIn(2)) {  // The default is longer than any wait of a worker.
    change.patch.detach_grace = dice_.UpTo(Seconds(1));
  }
  if (options_.shares) {
    change.patch.lock_delay = dice_.OneIn(3) ? Duration::zero() : dice_.UpTo(Seconds(5));
    site_.scheduler().In(Seconds(5), [this] { ChangeHoldersLimit(); });
  }
  if (balancer_ != nullptr) {
    balancer_->Start();
  }
  // The flag is shared, because a node may still reply after this function has returned.
  const auto done = std::make_shared<bool>(false);
  for (int node = 0; !*done; node = (node + 1) % site_.size()) {
    site_.Serve(node, core::Command{"admin", "", change},
                [done](engine::Reply&& reply) { *done = *done || reply.index > 0; });
    site_.RunFor(Millis(500));
  }
}

void LockLoad::ChangeHoldersLimit() {
  if (is_ending_) {
    return;
  }
  core::ChangeNamespace change;
  change.name = "default";
  change.patch.holders_per_resource = DrawHoldersPerResource(dice_);
  const auto node = static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size())));
  if (site_.IsUp(node) && !site_.IsPaused(node)) {
    site_.Serve(node, core::Command{"admin", "", change}, [](engine::Reply&& /*reply*/) {});
  }
  site_.scheduler().In(dice_.UpTo(Seconds(10)), [this] { ChangeHoldersLimit(); });
}

std::vector<Belief> LockLoad::BeliefsAbout(const std::string& resource) const {
  std::vector<Belief> beliefs;
  for (const auto& worker : workers_) {
    worker->AddBeliefs(resource, beliefs);
  }
  return beliefs;
}

void LockLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  CountSharing(site_, batch, applied);
  CountRareOutcomes(applied);
  for (const core::Event& event : applied.events) {
    if (event.kind == core::EventKind::kGranted) {
      OnGranted(event);
    }
  }
}

// At the moment of a grant, it must fit beside all older holds that clients still believe in.
void LockLoad::OnGranted(const core::Event& event) {
  granted_.emplace(ToHex(event.capability), event.token);
  std::vector<Belief> holds = BeliefsAbout(event.resource);
  std::erase_if(holds, [&](const Belief& hold) { return hold.token >= event.token; });
  Belief& granted = holds.emplace_back(Belief{event.resource, event.token});
  if (event.shared.has_value()) {
    granted.shared = core::SharedHold{.share = event.shared->share, .slot = event.shared->slot};
  }
  if (const std::string conflict = FindConflict(holds); !conflict.empty()) {
    site_.Violated(fmt::format("I8: a client still acts on {} when {} is granted: {}",
                               event.resource, event.token, conflict));
  }
}

void LockLoad::CountRareOutcomes(const core::Applied& applied) {
  const auto expired =
      std::count_if(applied.events.begin(), applied.events.end(), [](const core::Event& event) {
        return event.kind == core::EventKind::kEnded &&
               (event.cause == core::Cause::kExpired ||
                event.cause == core::Cause::kSessionExpired);
      });
  if (expired >= kMassExpiry) {
    site_.Count("mass expiry");
  }
  for (const core::Outcome& outcome : applied.outcomes) {
    if (const auto* queued = std::get_if<core::Queued>(&outcome);
        queued != nullptr && queued->attachment > 1) {
      site_.Count("waiter attached again");
    }
  }
}

void LockLoad::CheckAtEnd() {
  is_ending_ = true;
  CheckClientHistories();
  CheckLocksAreAvailable();
}

void LockLoad::CheckClientHistories() {
  std::uint64_t undecided = 0;
  if (const std::string broken = log_.Judge(undecided); !broken.empty()) {
    site_.Violated("clients' history: " + broken);
  }
  site_.counts()["history of a lock left undecided"] += undecided;
}

// Every lock must be available again, which shows that no lease or waiter was left behind.
void LockLoad::CheckLocksAreAvailable() {
  for (std::uint64_t i = 0; i < options_.resources && site_.violation().empty(); ++i) {
    const std::string resource = "r" + std::to_string(i);
    const ProbedLock lock = ProbeLock(site_, resource, "last-" + resource, kLockWithin);
    if (!lock.token) {
      site_.Violated("liveness: " + resource + " cannot be acquired: " + lock.last_response);
    } else if (*lock.token <= resources_.highest(resource)) {
      site_.Violated("I2: " + resource + " was written under a token that is not below a new one");
    }
  }
}

}  // namespace holdfast::sim
