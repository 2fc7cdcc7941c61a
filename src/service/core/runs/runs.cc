// Checks, records and forgets the successful runs of jobs.
#include "service/core/runs/runs.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "common/base/time_text.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr auto kForgetRunTimer = PartKind<TimerKind>(RunMessages::kPart, 0);
constexpr std::size_t kRunsMax = std::size_t{1} << 20U;

// Schedulers start jobs at whole minutes, each by its own clock. Periods therefore change half a
// minute earlier, which is as far from those starts as possible.
constexpr Duration kPeriodLead = Seconds(30);

// Returns the period as an interval of ISO 8601, such as "2027-01-31T12:00:00Z/PT3600S".
std::string KeyOfPeriod(WallTime stamp, Duration period) {
  const Duration lead =
      Planted(Bug::kPeriodChangesOnTheHour) ? Duration{} : std::min(kPeriodLead, period / 2);
  const Duration time =
      std::clamp(stamp.time_since_epoch(), Duration{}, Duration::max() - lead) + lead;
  return FormatRfc3339Seconds(WallTime(time - time % period)) + "/PT" +
         std::to_string(period / Seconds(1)) + "S";
}

}  // namespace

Outcome Runs::Run(Context& /*context*/, const Origin& from, const CheckRun& command) const {
  // A period's record outlasts the next period, in case a new leader's clock is behind.
  RunDue due = command.period == Duration{}
                   ? RunDue{command.key, command.remember}
                   : RunDue{KeyOfPeriod(command.stamp, command.period), 2 * command.period};
  for (const std::string& key : {due.key, command.key}) {
    if (const auto found = successes_.find({from.name_space, command.resource, key});
        found != successes_.end()) {
      return RunDone{key, found->second.owner, found->second.token, found->second.at};
    }
  }
  if (std::optional<Refused> refused = WhyNoRoom(from, 0, 0)) {
    return std::move(*refused);
  }
  return due;
}

Outcome Runs::Run(Context& context, const Origin& from, const RecordRun& command) {
  const NamespaceId id = from.name_space;
  Key key{id, command.resource, command.key};
  const auto earlier = successes_.find(key);
  if (earlier != successes_.end() && earlier->second.lease_id == command.lease_id) {
    return RunRecorded{true};
  }
  const Cause ended = locks_.WhyNotHeld(context, id, command.resource, command.lease_id);
  if (ended != Cause::kNone && !Planted(Bug::kFormerHolderRecordsRun)) {
    return RunRecorded{false, ended};
  }
  // Every job that was found due still holds its lock, so there is room for all of them.
  if (std::optional<Refused> refused =
          WhyNoRoom(from, namespaces_.At(id).policy.holds_per_tenant, kResourcesMax)) {
    return std::move(*refused);
  }
  if (earlier != successes_.end()) {
    Forget(context.timers, earlier);
  }
  const Slot tenant = namespaces_.TenantOf(id, from.principal);
  if (tenant == kNoSlot) {
    return RefusalAtLimit(RefusalCode::kStateFull, "tenants", kTenantsMax);
  }
  Locks::Hold hold =
      locks_.ViewHold({context.floors, context.now, id}, command.resource).value_or(Locks::Hold{});
  const Duration remember = command.remember / (Planted(Bug::kRunForgottenEarly) ? 2 : 1);
  Add(context.timers, std::move(key),
      {++last_number_, tenant, command.lease_id, hold.token, std::move(hold.owner), context.wall,
       context.now + remember});
  return RunRecorded{true};
}

std::optional<Refused> Runs::WhyNoRoom(const Origin& from, std::uint64_t tenant_allowance,
                                       std::uint64_t service_allowance) const {
  const std::uint64_t limit = namespaces_.At(from.name_space).policy.runs_per_tenant;
  const Slot tenant = namespaces_.FindTenant(from.name_space, from.principal);
  if ((tenant == kNoSlot ? 0 : namespaces_.TenantAt(tenant).runs) >= limit + tenant_allowance) {
    return RefusalAtLimit(RefusalCode::kTenantLimit, "runs_per_tenant", limit);
  }
  if (successes_.size() >= kRunsMax + service_allowance) {
    return RefusalAtLimit(RefusalCode::kStateFull, "runs", kRunsMax);
  }
  return std::nullopt;
}

void Runs::Add(Timers& timers, Key key, Success success) {
  namespaces_.Keep(std::get<NamespaceId>(key));
  namespaces_.Reference(success.tenant);
  ++namespaces_.TenantAt(success.tenant).runs;
  timers.Set({success.forget_at, kForgetRunTimer, success.number});
  const auto [at, is_new] = successes_.emplace(std::move(key), std::move(success));
  HF_CHECK(is_new, "a key has one record");
  by_number_.emplace(at->second.number, at);
}

Runs::Successes::iterator Runs::Forget(Timers& timers, Successes::iterator at) {
  const Success& success = at->second;
  timers.Cancel(success.forget_at, kForgetRunTimer, success.number);
  by_number_.erase(success.number);
  --namespaces_.TenantAt(success.tenant).runs;
  namespaces_.Unreference(success.tenant);
  namespaces_.Drop(std::get<NamespaceId>(at->first));
  return successes_.erase(at);
}

bool Runs::OnTimer(Context& context, const Timer& timer) {
  if (timer.kind != kForgetRunTimer) {
    return false;
  }
  Forget(context.timers, by_number_.at(timer.id));
  return true;
}

void Runs::OnBatchEnd(Context& context) {
  if (swept_at_ == namespaces_.closed()) {
    return;
  }
  for (auto at = successes_.begin(); at != successes_.end();) {
    const NamespaceId id = std::get<NamespaceId>(at->first);
    if (!namespaces_.At(id).deleted) {
      at = successes_.lower_bound({id + 1, {}, {}});
    } else if (context.due_left == 0) {
      return;
    } else {
      --context.due_left;
      at = Forget(context.timers, at);
    }
  }
  swept_at_ = namespaces_.closed();
}

void Runs::Save(Saver& saver) const {
  saver(last_number_, static_cast<std::uint64_t>(successes_.size()));
  for (const auto& [key, success] : successes_) {
    std::apply(std::ref(saver), key);
    saver(success.number, namespaces_.TenantAt(success.tenant).principal, success.lease_id,
          success.token, success.owner, success.at, success.forget_at);
  }
}

void Runs::Load(ArchiveReader& reader, Timers& timers) {
  std::uint64_t count = 0;
  reader(last_number_, count);
  for (std::uint64_t i = 0; i < count; ++i) {
    Key key;
    Success success;
    std::string principal;
    std::apply(std::ref(reader), key);
    reader(success.number, principal, success.lease_id, success.token, success.owner, success.at,
           success.forget_at);
    const NamespaceId id = std::get<NamespaceId>(key);
    const bool is_valid = reader.ok() && namespaces_.Exists(id) && !successes_.contains(key) &&
                          success.number <= last_number_ && !by_number_.contains(success.number);
    success.tenant = is_valid ? namespaces_.TenantOf(id, principal) : kNoSlot;
    if (success.tenant == kNoSlot) {
      return reader.Fail();
    }
    Add(timers, std::move(key), std::move(success));
  }
}

std::string Runs::FindInconsistency(const Timers& timers, const EpochFloors& /*floors*/) const {
  std::map<Slot, std::uint64_t> by_tenant;
  for (const auto& [key, success] : successes_) {
    ++by_tenant[success.tenant];
    if (!timers.Has(success.forget_at, kForgetRunTimer, success.number)) {
      return "a record of a run has no timer";
    }
  }
  for (const auto& [tenant, count] : by_tenant) {
    if (namespaces_.TenantAt(tenant).runs != count) {
      return "the runs of a tenant are miscounted";
    }
  }
  return by_number_.size() == successes_.size() ? "" : "the index of runs is incomplete";
}

}  // namespace holdfast::core
