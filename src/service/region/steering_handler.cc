// Steward: what operators ask, one errand after the other. Each is looked at again and again until
// the log shows what it wants; what takes longer than a few commits is answered as pending.
#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "service/codec/forward_codec.h"
#include "service/region/region_controller.h"

namespace holdfast::region {
namespace {

constexpr std::size_t kErrandsMax = 64;
// Below the time for which clients wait for one attempt.
constexpr Duration kErrandTime = Millis(2800);
constexpr Duration kSameErrandFor = Seconds(10);

core::Steered Done(std::string message) {
  return {core::SteerResult::kDone, std::move(message)};
}
core::Steered Pending(std::string message) {
  return {core::SteerResult::kPending, std::move(message)};
}
core::Steered Refused(std::string message) {
  return {core::SteerResult::kRefused, std::move(message)};
}

}  // namespace

void Steward::Take(const engine::ReplyTo& from, core::Command command, BootTime now) {
  if (errands_.size() >= kErrandsMax) {
    return courier_.Answer(from, {0, OverloadedError("too much is asked of the global tier")});
  }
  if (std::holds_alternative<core::SteerRegions>(command.body)) {
    ByteWriter bytes;
    codec::EncodeRequest(command, bytes);
    const auto before = std::exchange(last_asked_, {bytes.Take(), now});
    if (before.first != last_asked_.first || now - before.second >= kSameErrandFor) {
      courier_.Log(command);  // for the audit log
    }
  }
  errands_.push_back({from, std::move(command), ++last_errand_, now});
  Wake();
}

void Steward::Resign() {
  for (const Errand& errand : std::exchange(errands_, {})) {
    courier_.Answer(errand.from, {0, Undone(errand, "this node leads no more")});
  }
}

Error Steward::Undone(const Errand& errand, const std::string& why) const {
  return errand.acted ? Error{ErrorCode::kUnknownOutcome,
                              "region " + options_.name + ": " + why + "; this may have been done",
                              "global.etcd",
                              {}}
                      : Error{ErrorCode::kUnavailable,
                              "region " + options_.name + ": " + why + "; nothing was done",
                              "global.etcd",
                              {}};
}

Courier::Then Steward::Await(Errand& errand, std::function<void(Errand&, engine::Reply&)> then) {
  errand.acted = true;
  errand.waiting = true;
  return [this, number = errand.number, then = std::move(then)](engine::Reply& reply, BootTime) {
    if (!errands_.empty() && errands_.front().number == number) {
      errands_.front().waiting = false;
      then(errands_.front(), reply);
    }
  };
}

void Steward::RunErrands(Draft& draft, BootTime now) {
  while (!errands_.empty()) {
    Errand& errand = errands_.front();
    std::optional<Answer> answer = std::exchange(errand.answer, std::nullopt);
    if (!answer.has_value() && now - errand.arrived >= kErrandTime) {
      const std::string why = WhyNotSound();
      answer = Undone(errand, why.empty() ? "the global tier is slow" : why);
    } else if (!answer.has_value() && !errand.waiting) {
      answer = Run(errand, draft, now);
    }
    if (!answer.has_value()) {
      errand.drafted = !draft.empty();
      return;
    }
    courier_.Answer(errand.from, {0, std::move(*answer)});
    errands_.pop_front();
    alias_recorder_.Cancel();
  }
}

std::optional<Steward::Answer> Steward::Run(Errand& errand, Draft& draft, BootTime now) {
  const auto* steer = std::get_if<core::SteerRegions>(&errand.command.body);
  const bool recovers = steer != nullptr && steer->verb == core::SteerVerb::kRecover;
  if (condition_ == Condition::kUnread || condition_ == Condition::kNew || learning_) {
    return std::nullopt;
  }
  if (condition_ != Condition::kSound && !recovers) {
    return Undone(errand, WhyNotSound());
  }
  if (steer != nullptr) {
    std::optional<core::Steered> steered =
        recovers ? Recover(*steer, draft, now) : Steer(errand, *steer, draft, now);
    return steered.has_value() ? std::optional<Answer>(core::Outcome(std::move(*steered)))
                               : std::nullopt;
  }
  if (auto* alias = std::get_if<core::SetAlias>(&errand.command.body); alias != nullptr) {
    return Run(errand, *alias, draft, now);
  }
  return Run(errand, std::get<core::ChangeNamespace>(errand.command.body), draft, now);
}

std::optional<core::Steered> Steward::Steer(Errand& errand, const core::SteerRegions& steer,
                                            Draft& draft, BootTime now) {
  if (steer.verb == core::SteerVerb::kRemove) {
    return Remove(steer.region, draft);
  }
  const core::Domain* logged = core::FindNamed(log().world().domains, steer.domain);
  const core::Domain* present = fresh_.FindDomain(steer.domain);
  if (logged == nullptr || present == nullptr) {
    return Refused("there is no domain " + steer.domain);
  }
  if (!steer.region.empty() && core::FindNamed(log().world().regions, steer.region) == nullptr) {
    return Refused("there is no region " + steer.region);
  }
  if (steer.verb == core::SteerVerb::kMove) {
    return Move(errand, *logged, steer.region, now);
  }
  if (steer.verb == core::SteerVerb::kPromote) {
    return logged->owner == options_.name && !logged->released
               ? HowItIsServed(*logged, now)
               : Promote(*present, steer.force, draft, now);
  }
  if (steer.verb == core::SteerVerb::kRaiseFloor) {
    return RaiseFloor(draft, steer.domain, steer.floor) ? std::optional(Done({})) : std::nullopt;
  }
  const bool frozen = steer.verb == core::SteerVerb::kFreeze;
  if (present->frozen != frozen) {
    draft.EditDomain(steer.domain).frozen = frozen;
  } else if (logged->frozen == frozen) {
    return Done(frozen ? "no region takes domain " + steer.domain + " over by itself"
                       : "domain " + steer.domain + " is taken over when its region is lost");
  }
  return std::nullopt;
}

core::Steered Steward::HowItIsServed(const core::Domain& domain, BootTime now) const {
  const std::string where = fmt::format("domain {} is in region {}", domain.name, options_.name);
  return Serves(domain.name, domain.epoch, now)
             ? Done(fmt::format("{}, under epoch {}", where, domain.epoch))
             : Pending(where + ", and " + WhyNotServed(domain.name));
}

std::optional<core::Steered> Steward::Move(Errand& errand, const core::Domain& domain,
                                           const std::string& to, BootTime now) {
  const core::Standing& standing = *log().Find(domain.name);
  if (!standing.adopted) {
    return Pending("domain " + domain.name + " is on its way");
  }
  const std::string successor = to == options_.name ? "" : to;
  if (standing.successor == successor) {
    return successor.empty() ? HowItIsServed(domain, now)
                             : Pending("domain " + domain.name + " is drained");
  }
  if (!successor.empty() && fresh_.FindRegion(to) != nullptr) {
    if (StillFor(RegionSighting(to), now) > V() / 2) {
      return Refused("region " + to + " does not renew in the global tier");
    }
    if (!IsWelcome(to)) {
      return Pending("not every region has seen that " + to + " has joined");
    }
  }
  courier_.Log(
      {errand.command.principal, {}, core::DrainDomain{{}, {domain.name, domain.epoch}, successor}},
      Await(errand, [](Errand& /*asked*/, engine::Reply& /*reply*/) {}));
  return std::nullopt;
}

// Without the minutes of G10, and in spite of a freeze. Forced, also without the waits of G4.
std::optional<core::Steered> Steward::Promote(const core::Domain& domain, bool force, Draft& draft,
                                              BootTime now) const {
  if (domain.owner == options_.name && !domain.released) {
    return std::nullopt;  // the log is about to hear of it
  }
  if (!IsWelcome(options_.name)) {
    return Refused("not every region has seen that " + options_.name + " has joined");
  }
  if (domain.released || force || MayPassGateOne(domain, now)) {
    PassGateOne(draft, domain);
    return std::nullopt;
  }
  return IsAlive(domain.owner, now)
             ? Refused(fmt::format("region {} lives, and renews domain {}: move it instead",
                                   domain.owner, domain.name))
             : Pending("the validity of region " + domain.owner + " is waited out");
}

// G11. By the last answer, which is of one moment, and not by what the watch has told.
std::optional<core::Steered> Steward::Remove(const std::string& region, Draft& draft) const {
  const RegionRecord* record = read_.FindRegion(region);
  if (record == nullptr) {
    return Refused("there is no region " + region);
  }
  if (record->removed) {
    return Done("region " + region + " is removed");
  }
  if (region == options_.name) {
    return Refused("a region does not remove itself: ask another one");
  }
  etcd::Revision last_change = 0;
  for (const auto& [name, stored] : read_.domains) {
    if (stored.record.owner == region) {
      return Refused("region " + region + " owns domain " + name);
    }
    last_change = std::max(last_change, stored.revision);
  }
  for (const auto& [name, stored] : read_.regions) {
    if (name != region && !stored.record.removed && stored.record.seen < last_change) {
      return Pending("region " + name + " has not seen yet who owns what");
    }
  }
  if (fresh_.regions.at(region).revision == read_.regions.at(region).revision) {
    draft.EditRoll();
    draft.EditRegion(region).removed = true;
  }
  return std::nullopt;
}

}  // namespace holdfast::region
