#include "tools/sim/lock_load.h"

#include <algorithm>
#include <variant>

#include <fmt/core.h>

#include "common/base/id.h"
#include "tools/sim/cluster.h"
#include "tools/sim/lock_probe.h"

namespace holdfast::sim {
namespace {

// A batch that expires this many leases, out of eight resources, counts as a mass expiry.
constexpr std::ptrdiff_t kMassExpiry = 4;

}  // namespace

LockLoad::LockLoad(Site& site, int clients, const Dice& dice) : site_(site), dice_(dice.Split(9)) {
  if (auto* cluster = dynamic_cast<Cluster*>(&site); cluster != nullptr && dice_.OneIn(2)) {
    balancer_ = std::make_unique<Balancer>(*cluster, dice_.Split(1));
  }
  for (int i = 0; i < clients; ++i) {
    workers_.push_back(std::make_unique<Worker>(site, resources_, log_, i,
                                                dice.Split(10 + static_cast<std::uint64_t>(i)),
                                                Worker::Options{}));
    workers_.back()->was_granted = [this](const std::string& lease, std::uint64_t token) {
      return granted_.contains({lease, token});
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
// lock exactly at the deadline.
void LockLoad::Prepare() {
  core::ChangeNamespace change;
  change.name = "default";
  change.patch.protection = core::Guarantee::kFenced;
  change.patch.lock_delay = Duration::zero();
  if (dice_.OneIn(2)) {  // The default is longer than any wait of a worker.
    change.patch.detach_grace = dice_.UpTo(Seconds(1));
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

void LockLoad::OnApplied(const core::Batch& /*batch*/, const core::Applied& applied) {
  CountRareOutcomes(applied);
  for (const core::Event& event : applied.events) {
    if (event.kind == core::EventKind::kGranted) {
      OnGranted(event);
    }
  }
}

// At the moment of a grant, no client may still believe that it holds the lock with an older token.
void LockLoad::OnGranted(const core::Event& event) {
  granted_.emplace(ToHex(event.capability), event.token);
  for (const auto& worker : workers_) {
    const std::uint64_t token = worker->BelievesToHold(event.resource);
    if (token != 0 && token < event.token) {
      site_.Violated(fmt::format("I8: a client still acts on {} with token {} when {} is granted",
                                 event.resource, token, event.token));
    }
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
  for (std::uint64_t i = 0; i < Worker::Options{}.resources && site_.violation().empty(); ++i) {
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
