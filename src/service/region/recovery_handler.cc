// Steward: `holdfast region recover`, after the tier has lost state or this region its log (G12).
#include <algorithm>

#include <fmt/core.h>

#include "service/region/region_controller.h"

namespace holdfast::region {

std::optional<core::Steered> Steward::Recover(const core::SteerRegions& steer, Draft& draft,
                                              BootTime now) {
  switch (condition_) {
    case Condition::kLost:
      return RebuildTier(steer, draft, now);
    case Condition::kNameTaken:
      return Reclaim(draft, now);
    case Condition::kRemoved:
      Join(draft);
      return std::nullopt;
    case Condition::kSound:
      if (!IsRenewed(now) || !trouble_.empty()) {
        return std::nullopt;  // what it was, it may be no longer
      }
      return FinishRecovery(steer.force, now);
    case Condition::kUnread:
    case Condition::kNew:
    case Condition::kForeign:
    case Condition::kDeposed:
      break;
  }
  return core::Steered{core::SteerResult::kRefused, WhyNotSound()};
}

// Aliases that have to wait do not hold up the answer; their alarms last until they are restored.
core::Steered Steward::FinishRecovery(bool confirms_aliases, BootTime now) {
  if (confirms_aliases) {
    alias_restorer_.Confirm();
  }
  if (alias_restorer_.HasWorkDue(now)) {
    renew_at_ = now;
    return {core::SteerResult::kPending, "the aliases are being restored"};
  }
  std::string message = "region " + options_.name + " renews in a sound global tier";
  AlarmList alarms;
  AddAliasAlarms(alias_restorer_, now, alarms);
  if (!alarms.empty()) {
    message += "; " + alarms.front().message;
  }
  if (alarms.size() > 1) {
    message += fmt::format("; `holdfast region status` lists {} more names", alarms.size() - 1);
  }
  return {core::SteerResult::kDone, std::move(message)};
}

// This log takes the place of the one that had its name, as another region would take its domains.
std::optional<core::Steered> Steward::Reclaim(Draft& draft, BootTime now) const {
  if (IsAlive(options_.name, now)) {
    return core::Steered{core::SteerResult::kRefused,
                         "another cluster renews under the name " + options_.name +
                             ": stop it for good, or give this one another global.region"};
  }
  if (StillFor(RegionSighting(options_.name), now) < WaitForOwner()) {
    return core::Steered{core::SteerResult::kPending, "the validity of the old log is waited out"};
  }
  RegionRecord& own = draft.EditRegion(options_.name);
  own.region.reborn = true;
  for (const auto& [name, stored] : fresh_.domains) {
    if (stored.record.owner == options_.name && !stored.record.released) {
      BeginEpochAfterLoss(draft.EditDomain(name), own.region.ceiling);
      draft.RecordMove(name, core::move_cause::kRecovery, options_.name);
    }
  }
  return std::nullopt;
}

void Steward::AskForSurvey(const core::Region& region, BootTime now) {
  const auto then = [this, name = region.name, log_id = region.log_id, begun = survey_at_](
                        engine::Reply& reply, BootTime) {
    if (begun != survey_at_) {
      return;
    }
    surveyed_[name] = true;
    // A new log that knows nothing is as good as none. The one that joined, and has never heard so,
    // has served nothing either.
    core::RegionsView* view = RegionsIn(reply);
    if (view != nullptr && view->region == name &&
        (IsZero(view->world.id) ? view->steward.log_id == log_id
                                : view->world.id == log().world().id)) {
      survey_[name] = std::move(*view);
    }
  };
  surveyed_[region.name] = false;
  courier_.Send(region, core::Query(core::DescribeRegions{}), now + V() / 2, then);
}

std::optional<core::Steered> Steward::RebuildTier(const core::SteerRegions& steer, Draft& draft,
                                                  BootTime now) {
  using Result = core::SteerResult;
  if (!log().KnowsWorld()) {
    return core::Steered{Result::kRefused,
                         "this region's log is new: ask one that has kept its log"};
  }
  if (!fresh_.roll.record.stopped || StillFor(kRollSighting, now) < WaitForOwner()) {
    return core::Steered{Result::kPending, "the validity of all regions is waited out"};
  }
  if (now - survey_at_ > V()) {
    survey_at_ = now;
    survey_.clear();
    surveyed_ = {{options_.name, true}};
  }
  core::RegionsView& own = survey_[options_.name];
  own = std::get<core::RegionsView>(
      member_.machine().Answer(core::DescribeRegions{}, member_.machine().now()));
  Complete(own, now);
  for (const auto& [name, region] : RegionsKnown(survey_, fresh_)) {
    if (!surveyed_.contains(name)) {
      AskForSurvey(region, now);
    }
  }
  for (const auto& [name, answered] : surveyed_) {
    if (!answered) {
      return core::Steered{Result::kPending, "region " + name + " is asked what its log knows"};
    }
    const auto view = survey_.find(name);
    if (view == survey_.end() &&
        std::find(steer.without.begin(), steer.without.end(), name) == steer.without.end()) {
      survey_at_ = BootTime{};
      return core::Steered{
          Result::kRefused,
          fmt::format(
              "region {0} does not say what its log knows. If it is gone, and so is the old "
              "tier, say --without {0}: then every domain begins empty",
              name)};
    }
    if (view != survey_.end() && view->second.steward.renewed) {
      survey_at_ = BootTime{};
      return core::Steered{Result::kRefused, "region " + name + " renews in another global tier"};
    }
  }
  Rebuild(survey_, fresh_, options_.validity, draft);
  return std::nullopt;
}

}  // namespace holdfast::region
