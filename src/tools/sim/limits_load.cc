// Plays the administrator of the central pools, and checks liveness at the end.
#include "tools/sim/limits_load.h"

#include <algorithm>

namespace holdfast::sim {
namespace {

constexpr Duration kAdministerEvery = Seconds(2);
// This covers the repayment of a debt, and a window that waits for the clock to be believed (R4).
constexpr Duration kAdmittedWithin = Seconds(150);

}  // namespace

LimitsLoad::LimitsLoad(Site& site, const Dice& dice)
    : site_(site),
      dice_(dice.Split(1)),
      steps_clocks_(dice_.OneIn(2)),
      catalog_(dice_, Clocks().Wall(site.now())),
      checker_(site),
      local_(site, log_, "local", dice.Split(2)) {
  catalog_.UsePlansLevel();
  for (const char* name : {"central1", "central2", "central3"}) {
    callers_.push_back(std::make_unique<CentralCaller>(
        site, log_, name, dice.Split(callers_.size() + 3), catalog_, checker_));
  }
}

std::vector<Client*> LimitsLoad::clients() {
  std::vector<Client*> clients{&local_};
  for (const auto& caller : callers_) {
    clients.push_back(caller.get());
  }
  return clients;
}

void LimitsLoad::Prepare() {
  Administer();
}

void LimitsLoad::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  if (!has_ended_) {
    checker_.OnApplied(batch, applied);
  }
}

void LimitsLoad::SubmitAsAdmin(const core::Command& command) {
  if (const int node = AnyNode(); site_.IsUp(node) && !site_.IsPaused(node)) {
    site_.Serve(node, command, [](engine::Reply&& /*reply*/) {});
  }
}

void LimitsLoad::Administer() {
  if (has_ended_) {
    return;
  }
  for (const auto& [name, spec] : catalog_.named()) {
    SubmitAsAdmin({"admin", "default", core::SetCentralPool{name, spec}});
  }
  if (!callers_.front()->is_finishing()) {
    MakeRandomChanges();
  }
  site_.scheduler().In(kAdministerEvery, [this] { Administer(); });
}

void LimitsLoad::MakeRandomChanges() {
  for (int left = 2; left > 0; --left) {
    SubmitAsAdmin({"admin", "default", catalog_.DrawPlans(dice_, Clocks().Wall(site_.now()))});
  }
  if (dice_.OneIn(2)) {
    const std::string name = catalog_.ChangeAny(dice_);
    if (dice_.OneIn(8)) {
      site_.Count("central pool deleted");
      SubmitAsAdmin({"admin", "default", core::DropCentralPool{name}});
    }
  }
  // The fault class steps clocks by up to an hour. Small steps cross the same boundary repeatedly.
  if (steps_clocks_ && dice_.OneIn(2)) {
    site_.Count("wall clock stepped by seconds");
    const int node = AnyNode();
    site_.SetClock(node, {0, dice_.UpTo(Seconds(40)) - Seconds(20)});
  }
}

bool LimitsLoad::RetryUntilAdmitted(const core::TakeLine& line) {
  CentralCaller& caller = *callers_.front();
  for (const BootTime end = site_.now() + kAdmittedWithin; site_.now() < end;) {
    caller.Request({line});
    site_.RunUntil([&] { return caller.Idle(); }, kAdmittedWithin);
    const agent::CentralTakes::Completion& completion = caller.last_completion();
    if (completion.outcome == agent::CentralTakes::Outcome::kDecided && completion.admitted) {
      return true;
    }
    const Duration retry_after =
        completion.results.empty() ? Duration{} : completion.results.front().retry_after;
    site_.RunFor(std::clamp<Duration>(retry_after, Millis(500), kAdmittedWithin));
  }
  return false;
}

void LimitsLoad::CheckAtEnd() {
  catalog_.ReplaceLimitsOfZero(dice_);
  site_.RunFor(2 * kAdministerEvery);
  for (const core::TakeLine& line : catalog_.TakeFromEach(kOneToken)) {
    if (catalog_.SpecOf(line.pool).window <= core::WindowKind::kFixed &&
        site_.violation().empty() && !RetryUntilAdmitted(line)) {
      site_.Violated("liveness: a caller that follows the retry times gets no token of " +
                     line.pool);
    }
  }
  has_ended_ = true;
}

}  // namespace holdfast::sim
