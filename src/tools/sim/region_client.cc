#include "tools/sim/region_client.h"

#include <utility>

namespace holdfast::sim {

core::Command AcquireIn(const std::string& name_space, const std::string& resource,
                        const std::string& request_id, Duration wait) {
  core::Command command = AcquireOf(resource, request_id, {});
  command.name_space = name_space;
  std::get<core::Acquire>(command.body).wait = wait;
  return command;
}

core::Command NamespaceOf(core::NamespaceVerb verb, const std::string& name, bool fenced,
                          Duration ttl) {
  core::ChangeNamespace change{.verb = verb, .name = name, .patch = {}};
  change.patch.protection = fenced ? core::Guarantee::kFenced : core::Guarantee::kAdvisory;
  change.patch.ttl_default = ttl;
  change.patch.ttl_max = ttl;
  change.patch.lock_delay = fenced ? Duration{} : Seconds(1);
  return {"operator", {}, change};
}

core::Command SteerOf(core::SteerVerb verb, const std::string& domain, const std::string& region) {
  core::SteerRegions steer;
  steer.verb = verb;
  steer.domain = domain;
  steer.region = region;
  return {"operator", {}, steer};
}

void Trader::After(Duration pause, std::function<void()> next) {
  globe_.site().scheduler().In(pause, [this, next = std::move(next)] {
    if (!stopped_) {
      next();
    }
  });
}

void Trader::Ask(core::Command command, std::function<void(engine::Reply&)> then) {
  globe_.Ask(region_, std::move(command), [this, then = std::move(then)](engine::Reply&& reply) {
    if (!std::holds_alternative<Error>(reply.answer)) {
      ++operations_;
      if (reply.home != nullptr && reply.home->region != Globe::NameOf(region_)) {
        ++globe_.site().counts()["answered from abroad"];
      }
    }
    then(reply);
  });
}

void Trader::Begin() {
  name_space_ = namespaces_[dice_.Below(namespaces_.size())];
  resource_ = "r" + std::to_string(dice_.Below(3));
  request_id_ = ToHex(dice_.Draw());
  After(dice_.UpTo(Millis(200)), [this] { Acquire(3); });
}

void Trader::Acquire(int tries) {
  // The same request must say the same.
  const Duration wait = request_id_.front() < '4' ? Seconds(2) : Duration{};
  Ask(AcquireIn(name_space_, resource_, request_id_, wait), [this, tries](engine::Reply& reply) {
    if (const auto* granted = region::OutcomeIn<core::Granted>(reply)) {
      Hold(granted->lease_id, granted->remaining);
    } else if (std::holds_alternative<Error>(reply.answer) && tries > 1) {
      After(dice_.UpTo(Millis(400)), [this, tries] { Acquire(tries - 1); });
    } else {
      Begin();
    }
  });
}

void Trader::Hold(const Id128& lease, Duration remaining) {
  if (dice_.OneIn(20)) {
    return Begin();
  }
  if (!dice_.OneIn(6)) {
    return Ask({"p", name_space_, core::Release{resource_, lease}},
               [this](engine::Reply& /*reply*/) { Begin(); });
  }
  After(dice_.UpTo(remaining / 3), [this, lease] {
    Ask({"p", name_space_, core::Renew{resource_, lease}}, [this, lease](engine::Reply& reply) {
      const auto* renewed = region::OutcomeIn<core::Renewed>(reply);
      if (renewed != nullptr) {
        Hold(lease, renewed->remaining);
      } else {
        Begin();
      }
    });
  });
}

}  // namespace holdfast::sim
