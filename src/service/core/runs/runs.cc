// Checks, records and forgets the successful runs of jobs.
#include "service/core/runs/runs.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "common/base/time_text.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr auto kForgetRunTimer = PartKind<TimerKind>(RunMessages::kPart, 0);
constexpr std::size_t kRunsMax = std::size_t{1} << 20U;

// Of the last successes that have expired, the oldest gives way beyond this number.
constexpr std::size_t kExpiredRunsMax = std::size_t{1} << 16U;

// Returns the period as an interval of ISO 8601, such as "2027-01-31T12:00:00Z/PT3600S".
std::string KeyOfPeriod(WallTime stamp, Duration period) {
  return FormatRfc3339Seconds(StartOfPeriod(stamp, period)) + "/PT" +
         std::to_string(period / Seconds(1)) + "S";
}

}  // namespace

Outcome Runs::Run(Context& /*context*/, const Origin& from, const CheckRun& command) const {
  // A period's record outlasts the next period, in case a new leader's clock is behind.
  RunDue due = command.period == Duration{}
                   ? RunDue{command.key, command.remember}
                   : RunDue{KeyOfPeriod(command.stamp, command.period), 2 * command.period};
  for (const std::string& key : {due.key, command.key}) {
    if (const Success* found = FindUnexpired({from.name_space, command.resource, key})) {
      return RunDone{key, found->owner, found->token, found->at};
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
  if (const Success* earlier = FindUnexpired(key);
      earlier != nullptr && earlier->lease_id == command.lease_id) {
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
  if (const auto earlier = successes_.find(key); earlier != successes_.end()) {
    Forget(context.timers, earlier);
  }
  if (const auto last = FindLast(id, command.resource); last && (*last)->second.HasExpired()) {
    Forget(context.timers, *last);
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

RunForgotten Runs::Run(Context& context, const Origin& from, const ForgetRun& command) {
  const auto found = successes_.find({from.name_space, command.resource, command.key});
  if (found == successes_.end()) {
    return {false};
  }
  Forget(context.timers, found);
  return {true};
}

RunsView Runs::Answer(const Look& look, const ListRuns& query) const {
  Position start{look.name_space, query.prefix, 0};
  if (const std::string_view from = query.from; !from.empty()) {
    std::uint64_t number = 0;
    std::from_chars(from.begin(), from.end(), number);
    start = std::max(start, Position{look.name_space, from.substr(from.find('@') + 1), number});
  }
  RunsView view;
  std::size_t bytes = 0;
  for (auto at = by_lock_.lower_bound(start); at != by_lock_.end(); ++at) {
    const auto [id, resource, number] = at->first;
    if (id != look.name_space || !resource.starts_with(query.prefix)) {
      break;
    }
    if (view.runs.size() == PageSizeOf(query.page_size) || bytes >= kTextBytesPerPage) {
      view.next = std::to_string(number) + "@" + std::string(resource);
      break;
    }
    if (query.last_only) {
      at = std::prev(by_lock_.upper_bound(Position{id, resource, last_number_}));
    }
    view.runs.push_back(ViewOf(at->second, look.as_of));
    bytes += resource.size() + view.runs.back().run.key.size();
  }
  return view;
}

std::optional<RunView> Runs::ViewLastSuccess(const Look& look, const std::string& resource) const {
  const auto last = FindLast(look.name_space, resource);
  return last.has_value() ? std::optional(ViewOf(*last, look.as_of)) : std::nullopt;
}

Runs::Position Runs::PositionOf(Successes::const_iterator at) {
  return {std::get<0>(at->first), std::get<1>(at->first), at->second.number};
}

RunView Runs::ViewOf(Successes::const_iterator at, Timestamp now) {
  const auto& [id, resource, key] = at->first;
  const Success& success = at->second;
  return {resource,
          {key, success.owner, success.token, success.at},
          std::max(success.forget_at - now, Duration{})};
}

const Runs::Success* Runs::FindUnexpired(const Key& key) const {
  const auto found = successes_.find(key);
  return found == successes_.end() || found->second.HasExpired() ? nullptr : &found->second;
}

std::optional<Runs::Successes::iterator> Runs::FindLast(NamespaceId id,
                                                        std::string_view resource) const {
  const auto end = by_lock_.upper_bound(Position{id, resource, last_number_});
  if (end == by_lock_.lower_bound(Position{id, resource, 0})) {
    return std::nullopt;
  }
  return std::prev(end)->second;
}

std::optional<Refused> Runs::WhyNoRoom(const Origin& from, std::uint64_t tenant_allowance,
                                       std::uint64_t service_allowance) const {
  const std::uint64_t limit = namespaces_.At(from.name_space).policy.runs_per_tenant;
  const Slot tenant = namespaces_.FindTenant(from.name_space, from.principal);
  if ((tenant == kNoSlot ? 0 : namespaces_.TenantAt(tenant).runs) >= limit + tenant_allowance) {
    return RefusalAtLimit(RefusalCode::kTenantLimit, "runs_per_tenant", limit);
  }
  if (successes_.size() - expired_.size() >= kRunsMax + service_allowance) {
    return RefusalAtLimit(RefusalCode::kStateFull, "runs", kRunsMax);
  }
  return std::nullopt;
}

void Runs::Add(Timers& timers, Key key, Success success) {
  namespaces_.Keep(std::get<NamespaceId>(key));
  if (success.HasExpired()) {
    expired_.insert(success.number);
  } else {
    namespaces_.Reference(success.tenant);
    ++namespaces_.TenantAt(success.tenant).runs;
    timers.Set({success.forget_at, kForgetRunTimer, success.number});
  }
  const auto [at, is_new] = successes_.emplace(std::move(key), std::move(success));
  HF_CHECK(is_new, "a key has one record");
  by_number_.emplace(at->second.number, at);
  by_lock_.emplace(PositionOf(at), at);
}

void Runs::Expire(Timers& timers, Success& success) {
  HF_CHECK(!success.HasExpired(), "a record expires once");
  timers.Cancel(std::exchange(success.forget_at, {}), kForgetRunTimer, success.number);
  --namespaces_.TenantAt(success.tenant).runs;
  namespaces_.Unreference(std::exchange(success.tenant, kNoSlot));
  expired_.insert(success.number);
}

Runs::Successes::iterator Runs::Forget(Timers& timers, Successes::iterator at) {
  Success& success = at->second;
  if (!success.HasExpired()) {
    Expire(timers, success);
  }
  expired_.erase(success.number);
  by_number_.erase(success.number);
  by_lock_.erase(PositionOf(at));
  namespaces_.Drop(std::get<NamespaceId>(at->first));
  return successes_.erase(at);
}

bool Runs::OnTimer(Context& context, const Timer& timer) {
  if (timer.kind != kForgetRunTimer) {
    return false;
  }
  const auto at = by_number_.at(timer.id);
  const auto& [id, resource, key] = at->first;
  if (context.Follows(OldRule::kExpiredRunIsForgotten) || FindLast(id, resource) != at) {
    Forget(context.timers, at);
    return true;
  }
  Expire(context.timers, at->second);
  if (expired_.size() > kExpiredRunsMax) {
    Forget(context.timers, by_number_.at(*expired_.begin()));
  }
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
    const std::string principal =
        success.HasExpired() ? "" : namespaces_.TenantAt(success.tenant).principal;
    saver(success.number, principal, success.lease_id, success.token, success.owner, success.at,
          success.forget_at);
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
    if (is_valid && !success.HasExpired()) {
      success.tenant = namespaces_.TenantOf(id, principal);
    }
    if (!is_valid || (!success.HasExpired() && success.tenant == kNoSlot)) {
      return reader.Fail();
    }
    Add(timers, std::move(key), std::move(success));
  }
}

std::string Runs::FindInconsistency(const Timers& timers, const EpochFloors& /*floors*/) const {
  std::map<Slot, std::uint64_t> by_tenant;
  for (const auto& [key, success] : successes_) {
    if (success.HasExpired() != expired_.contains(success.number)) {
      return "the index of expired runs is wrong";
    }
    if (success.HasExpired()) {
      continue;
    }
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
  return by_number_.size() == successes_.size() && by_lock_.size() == successes_.size()
             ? ""
             : "an index of runs is incomplete";
}

}  // namespace holdfast::core
