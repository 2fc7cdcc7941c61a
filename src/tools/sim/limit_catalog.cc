// Draws limits that are small enough for the workload to exhaust them again and again.
#include "tools/sim/limit_catalog.h"

#include <array>
#include <chrono>

namespace holdfast::sim {
namespace {

using core::TakeAction;
using core::WindowKind;

// A key of 16 bytes or more is stored as a hash.
constexpr std::array kLimitKeys{
    "ann", "bob", "10.0.0.1", "a key of 15 b..", "a key of 16 b...", "a key of 16 b..!"};

void DrawMutableFields(core::LimitSpec& spec, Dice& dice) {
  if (spec.window == WindowKind::kNone) {
    spec.period = dice.OneIn(2) ? 1 : 1 + dice.Below(7);
    spec.tokens = spec.period * (300 + dice.Below(spec.per_key ? 700 : 5000)) + dice.Below(7);
    spec.burst = (1 + dice.Below(6)) * kOneToken;
  } else {
    spec.tokens = (1 + dice.Below(spec.window == WindowKind::kFixed ? 8 : 150)) * kOneToken;
  }
  spec.max_keys = dice.OneIn(2) ? 2 + dice.Below(3) : core::kPoolKeysDefault;
  spec.max_debt = dice.OneIn(2) ? std::optional(dice.Below(4) * kOneToken) : std::nullopt;
  spec.allow_refund = dice.OneIn(2);
  spec.shadow = dice.OneIn(10);
  spec.allow_when_unavailable = dice.OneIn(3);
  spec.timeout = dice.OneIn(2) ? Millis(500) : Seconds(3);
}

core::LimitSpec DrawFixedWindow(Dice& dice, bool per_key) {
  return {.period = 2 + dice.Below(9),
          .window = WindowKind::kFixed,
          .window_offset = static_cast<std::int64_t>(dice.Below(21)) - 10,
          .per_key = per_key};
}

// The simulated wall clocks show a day in January, so an offset can move the end of the year to any
// moment of the run.
core::LimitSpec DrawCalendarWindow(Dice& dice, WallTime wall) {
  const Duration end = wall.time_since_epoch() + dice.UpTo(Seconds(60));
  return {.window = dice.OneIn(2) ? WindowKind::kMonth : WindowKind::kYear,
          .window_offset = std::chrono::floor<std::chrono::seconds>(end).count()};
}

TakeAction DrawAction(Dice& dice) {
  constexpr std::array kRareActions{TakeAction::kCheck,  TakeAction::kCheck,  TakeAction::kCharge,
                                    TakeAction::kCharge, TakeAction::kRefund, TakeAction::kReset};
  return dice.OneIn(5) ? kRareActions.at(dice.Below(kRareActions.size())) : TakeAction::kTake;
}

}  // namespace

LimitCatalog::LimitCatalog(Dice& dice, WallTime wall) {
  named_["bucket"] = {};
  named_["bucket-per-key"] = {.per_key = true};
  named_["window"] = DrawFixedWindow(dice, dice.OneIn(2));
  named_["calendar"] = DrawCalendarWindow(dice, wall);
  on_demand_["auto/bucket"] = {.per_key = true};
  on_demand_["auto/window"] = DrawFixedWindow(dice, true);
  for (Limits* limits : {&named_, &on_demand_}) {
    for (auto& [name, spec] : *limits) {
      DrawMutableFields(spec, dice);
      names_.push_back(name);
    }
  }
}

const core::LimitSpec& LimitCatalog::SpecOf(const std::string& name) const {
  return (named_.contains(name) ? named_ : on_demand_).at(name);
}

const std::string& LimitCatalog::DrawName(Dice& dice) const {
  return names_.at(dice.Below(names_.size()));
}

std::string LimitCatalog::ChangeAny(Dice& dice) {
  const std::string& name = DrawName(dice);
  DrawMutableFields((named_.contains(name) ? named_ : on_demand_).at(name), dice);
  return name;
}

core::TakeLine LimitCatalog::MakeLine(const std::string& name, const char* key,
                                      MilliTokens cost) const {
  const core::LimitSpec& spec = SpecOf(name);
  return {.pool = name,
          .key = spec.per_key ? key : "",
          .cost = cost,
          .definition = named_.contains(name) ? std::nullopt : std::optional(spec)};
}

core::TakeLine LimitCatalog::DrawLine(Dice& dice) const {
  const std::string& name = DrawName(dice);
  // The first keys are the busiest.
  const char* key = kLimitKeys.at(dice.Below(1 + dice.Below(kLimitKeys.size())));
  core::TakeLine line = MakeLine(name, key, dice.OneIn(3) ? dice.Below(12) * 250 : kOneToken);
  line.action = DrawAction(dice);
  if (line.action == TakeAction::kCharge) {
    line.cost *= 1 + dice.Below(8);
  }
  if (dice.OneIn(100)) {
    line.key = line.key.empty() ? key : "";
  }
  return line;
}

std::vector<core::TakeLine> LimitCatalog::DrawRequest(Dice& dice) const {
  std::vector<core::TakeLine> lines{DrawLine(dice)};
  while (dice.OneIn(3)) {
    lines.push_back(dice.OneIn(5) ? lines.front() : DrawLine(dice));
  }
  return lines;
}

std::vector<core::TakeLine> LimitCatalog::TakeFromEach(MilliTokens cost) const {
  std::vector<core::TakeLine> lines;
  lines.reserve(names_.size());
  for (const std::string& name : names_) {
    lines.push_back(MakeLine(name, kLimitKeys.front(), cost));
  }
  return lines;
}

}  // namespace holdfast::sim
