// A simulated client that takes locks in the domains of all regions.
#include "tools/sim/region_client.h"

#include <utility>

#include "service/core/domains/topology.h"
#include "tools/sim/sharing.h"

namespace holdfast::sim {

core::Command AcquireIn(const std::string& name_space, const std::string& resource,
                        const std::string& request_id, Duration wait) {
  core::Command command = AcquireOf(resource, request_id, {});
  command.name_space = name_space;
  std::get<core::Acquire>(command.body).wait = wait;
  return command;
}

core::Command NamespaceCommand(core::NamespaceVerb verb, const std::string& name, bool fenced,
                               Duration ttl) {
  core::ChangeNamespace change{.verb = verb, .name = name, .patch = {}};
  change.patch.protection = fenced ? core::Guarantee::kFenced : core::Guarantee::kAdvisory;
  change.patch.ttl_default = ttl;
  change.patch.ttl_max = ttl;
  change.patch.lock_delay = fenced ? Duration{} : Seconds(1);
  return {"operator", {}, change};
}

core::Command SteerCommand(core::SteerVerb verb, const std::string& domain,
                           const std::string& region) {
  core::SteerRegions steer;
  steer.verb = verb;
  steer.domain = domain;
  steer.region = region;
  return {"operator", {}, steer};
}

void RegionClient::After(Duration pause, std::function<void()> next) {
  sim_.site().scheduler().In(pause, [this, next = std::move(next)] {
    if (!stopped_) {
      next();
    }
  });
}

void RegionClient::Send(core::Command command, std::function<void(engine::Reply&)> on_reply) {
  sim_.Send(
      region_, std::move(command), [this, on_reply = std::move(on_reply)](engine::Reply&& reply) {
        if (!std::holds_alternative<Error>(reply.answer)) {
          ++operations_;
          if (reply.home != nullptr && reply.home->region != MultiRegionSim::NameOf(region_)) {
            ++sim_.site().counts()["answered by another region"];
          }
        }
        on_reply(reply);
      });
}

void RegionClient::AddBelief(const std::string& name_space, const std::string& resource,
                             std::vector<Belief>& beliefs) const {
  if (name_space == name_space_ && resource == resource_ && sim_.now() < deadline_) {
    beliefs.push_back(hold_);
  }
}

void RegionClient::StartNextLock() {
  deadline_ = {};
  name_space_ = namespaces_[dice_.Below(namespaces_.size())];
  resource_ = "r" + std::to_string(dice_.Below(shares_ ? 2 : 3));
  share_ = shares_ ? DrawShare(dice_, resource_) : std::nullopt;
  request_id_ = ToHex(dice_.Draw());
  After(dice_.UpTo(Millis(200)), [this] { Acquire(3); });
}

void RegionClient::Acquire(int attempts) {
  // The wait is derived from the request id, because a retry must be identical.
  const Duration wait = request_id_.front() < '4' ? Seconds(2) : Duration{};
  core::Command command = AcquireIn(name_space_, resource_, request_id_, wait);
  std::get<core::Acquire>(command.body).share = share_;
  Send(std::move(command), [this, attempts, sent = sim_.now()](engine::Reply& reply) {
    if (const auto* granted = region::OutcomeIn<core::Granted>(reply)) {
      hold_ = {resource_, granted->token, granted->shared};
      if (!IsOfMode(hold_.shared, share_)) {
        sim_.site().Violated("H1: a region grants another mode than was asked for");
      }
      on_grant(name_space_, granted->token, reply.home->epoch);
      Hold(granted->lease_id, sent, granted->remaining);
    } else if (std::holds_alternative<Error>(reply.answer) && attempts > 1) {
      After(dice_.UpTo(Millis(400)), [this, attempts] { Acquire(attempts - 1); });
    } else {
      StartNextLock();
    }
  });
}

void RegionClient::Hold(const Id128& lease, BootTime sent, Duration remaining) {
  deadline_ = sent + core::SubtractClockDrift(core::SubtractClockDrift(remaining));
  if (sim_.now() < deadline_) {
    on_access(name_space_, hold_);
  }
  if (dice_.OneIn(20)) {
    return StartNextLock();
  }
  if (!dice_.OneIn(shares_ ? 2 : 6)) {
    deadline_ = {};
    return Send({"p", name_space_, core::Release{resource_, lease}},
                [this](engine::Reply& /*reply*/) { StartNextLock(); });
  }
  After(dice_.UpTo(remaining / 3), [this, lease] {
    Send({"p", name_space_, core::Renew{resource_, lease}},
         [this, lease, sent = sim_.now()](engine::Reply& reply) {
           const auto* renewed = region::OutcomeIn<core::Renewed>(reply);
           if (renewed != nullptr) {
             Hold(lease, sent, renewed->remaining);
           } else {
             StartNextLock();
           }
         });
  });
}

}  // namespace holdfast::sim
