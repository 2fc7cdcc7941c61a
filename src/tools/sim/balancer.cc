#include "tools/sim/balancer.h"

#include <algorithm>
#include <utility>

#include "tools/sim/cluster.h"

namespace holdfast::sim {

Balancer::Balancer(Cluster& cluster, const Dice& dice)
    : cluster_(cluster), dice_(dice), check_interval_(dice_.Between(Millis(100), Seconds(1))) {}

void Balancer::Start() {
  CheckNodes();
  cluster_.scheduler().In(check_interval_, [this] { Start(); });
}

void Balancer::CheckNodes() {
  std::vector<int> ready;
  for (int node = 0; node < cluster_.size(); ++node) {
    if (cluster_.IsUp(node) && !cluster_.IsPaused(node) &&
        cluster_.member(node).RouteOf() != engine::Route::kNowhere) {
      ready.push_back(node);
    }
  }
  if (ready != ready_) {
    ready_ = std::move(ready);
    changed_at_ = cluster_.now();
  }
}

int Balancer::ChooseNode() {
  return ready_.empty() ? static_cast<int>(dice_.Below(static_cast<std::uint64_t>(cluster_.size())))
                        : ready_[dice_.Below(ready_.size())];
}

bool Balancer::IsReady(int node) const {
  return std::find(ready_.begin(), ready_.end(), node) != ready_.end();
}

BootTime Balancer::StableSince() const {
  return ready_.empty() ? cluster_.now() : changed_at_;
}

int BalancedConnection::Route() {
  const Cluster& cluster = balancer_.cluster();
  // The kernel of a node that has died resets its connections.
  if (!is_open_ || !cluster.IsUp(node_) || cluster.LifeOf(node_) != node_life_) {
    ++number_;
    is_open_ = true;
    node_ = balancer_.ChooseNode();
    node_life_ = cluster.LifeOf(node_);
  }
  if (balancer_.IsReady(node_)) {
    used_well_at_ = cluster.now();
  }
  return node_;
}

void BalancedConnection::OnAttemptEnded(std::uint64_t number, const client::Failure* failure) {
  if (failure == nullptr) {
    used_well_at_ = balancer_.cluster().now();
  } else if (client::NeedsNewConnection(*failure)) {
    if (is_open_ && number == number_ && !balancer_.IsReady(node_)) {
      balancer_.cluster().Count("connection to an unready node replaced");
    }
    Close(number);
  }
}

void BalancedConnection::Close(std::uint64_t number) {
  is_open_ = is_open_ && number != number_;
}

BootTime BalancedConnection::WastedSince() const {
  return std::max(used_well_at_, balancer_.StableSince());
}

}  // namespace holdfast::sim
