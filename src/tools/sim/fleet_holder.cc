// Carries the attempts of a fleet's client over connections that take time to set up.
#include "tools/sim/fleet_holder.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "client/library/channel_pool.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "tools/sim/translate.h"

namespace holdfast::sim {
namespace {

constexpr Duration kFleetTtl = Seconds(30);
constexpr Duration kFleetLatency = Millis(1);

}  // namespace

FleetHolder::FleetHolder(Cluster& cluster, std::vector<FleetFront>& fronts, std::string name,
                         const Dice& dice)
    : cluster_(cluster),
      fronts_(fronts),
      name_(std::move(name)),
      dice_(dice),
      shared_(dice_, fronts.size()) {
  std::vector<std::string> endpoints(fronts.size());
  std::generate(endpoints.begin(), endpoints.end(),
                [node = 0]() mutable { return std::to_string(node++); });
  client::ShuffleEndpoints(endpoints, dice_);
  shared_.endpoints.AllowReturn(dice_);
  for (const std::string& endpoint : endpoints) {
    nodes_.push_back(std::stoi(endpoint));
  }
}

void FleetHolder::Start() {
  client::LockGoal goal;
  goal.acquire.resource = name_;
  goal.acquire.ttl = kFleetTtl;
  const auto on_update = [this](const client::LockUpdate& update) {
    if (client::IsFinal(update.state)) {
      cluster_.Violated("fleet: the lock of " + name_ + " is " + Name(update.state));
    }
  };
  lock_.emplace(shared_, goal, client::FlowOptions{}, nullptr, on_update, cluster_.now());
  Turn();
}

void FleetHolder::Turn() {
  client::LockFlow& lock = lock_.value();
  std::vector<client::Outgoing> out;
  lock.Advance(cluster_.now(), out);
  for (const client::Outgoing& outgoing : out) {
    Send(outgoing);
  }
  if (const BootTime wake = lock.NextWake(); wake != wakes_at_ && wake != client::kNever) {
    wakes_at_ = wake;
    cluster_.scheduler().At(wake, [this] { Turn(); });
  }
}

void FleetHolder::Send(const client::Outgoing& outgoing) {
  const int node = nodes_[outgoing.attempt.endpoint];
  const client::AttemptId id = outgoing.attempt.id;
  attempts_[id] = node;
  const BootTime sent_at = std::max(Connect(node), cluster_.now() + kFleetLatency);
  const bool connects_in_time = sent_at < outgoing.attempt.deadline;
  if (connects_in_time) {
    cluster_.scheduler().At(sent_at, [this, node, outgoing] { Transmit(node, outgoing); });
  } else {
    cluster_.Count("attempt timed out in its handshake");
  }
  cluster_.scheduler().At(outgoing.attempt.deadline, [this, id, connects_in_time] {
    const ErrorCode code = connects_in_time ? ErrorCode::kUnknownOutcome : ErrorCode::kUnavailable;
    Fail(id, FailureOf(MakeError(code, "timed out")));
  });
}

// Returns when the connection to the node is ready, or when a node that is down has refused it.
BootTime FleetHolder::Connect(int node) {
  const BootTime now = cluster_.now();
  if (!cluster_.IsUp(node)) {
    return now;
  }
  auto& [ready_at, times_out_at] = connections_[node];
  if (ready_at == client::kNever && now >= times_out_at) {
    times_out_at = now + client::ChannelPool::kHandshakeTimeout;
    if (!cluster_.IsPaused(node)) {
      FleetFront& front = fronts_[static_cast<std::size_t>(node)];
      ++front.handshakes;
      front.busy_until = std::max(front.busy_until, now) + front.handshake_time;
      ready_at = front.busy_until <= times_out_at ? front.busy_until : client::kNever;
    }
  }
  return ready_at;
}

void FleetHolder::Transmit(int node, const client::Outgoing& outgoing) {
  if (!cluster_.IsUp(node)) {
    Fail(outgoing.attempt.id, FailureOf(UnavailableError("the connection was refused")));
  } else if (!cluster_.IsPaused(node)) {
    const auto on_reply = [this, node, outgoing](engine::Reply&& reply) {
      cluster_.scheduler().In(
          kFleetLatency, std::bind_front(&FleetHolder::OnResponse, this, node, outgoing.attempt.id,
                                         ReplyOf(outgoing.request, reply)));
    };
    cluster_.Serve(node, CommandOf(outgoing.request, name_, "default"), on_reply);
  }
}

void FleetHolder::OnResponse(int node, client::AttemptId attempt, Outcome outcome) {
  const BootTime now = cluster_.now();
  if (auto* failure = std::get_if<client::Failure>(&outcome)) {
    failure->retry_here =
        fronts_[static_cast<std::size_t>(node)].advice.Advise(failure->error, now);
    Fail(attempt, *failure);
  } else if (attempts_.erase(attempt) > 0) {
    const auto leader = std::find(nodes_.begin(), nodes_.end(), cluster_.Leader());
    if (leader != nodes_.end() && *leader != node) {
      shared_.endpoints.Prefer(static_cast<std::size_t>(leader - nodes_.begin()), now);
    }
    lock_.value().OnReply(attempt, std::get<client::Reply>(outcome), now);
    Turn();
  }
}

// This keeps and replaces connections as client::ChannelPool does with several endpoints.
void FleetHolder::Fail(client::AttemptId attempt, const client::Failure& failure) {
  const auto ended = attempts_.extract(attempt);
  if (ended.empty()) {
    return;
  }
  lock_.value().OnFailure(attempt, failure, cluster_.now());
  const auto used = connections_.find(ended.mapped());
  if (Planted(Bug::kReconnectStorm)) {
    connections_.clear();
  } else if (shared_.StaysAfter(attempt, failure)) {
    cluster_.Count("retry in place");
  } else if (client::NeedsNewConnection(failure) && used != connections_.end() &&
             used->second.ready_at < cluster_.now()) {
    connections_.erase(used);
  }
  Turn();
}

}  // namespace holdfast::sim
