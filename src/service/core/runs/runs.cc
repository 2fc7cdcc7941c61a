// Checks, records and forgets the successful runs of jobs.
#include "service/core/runs/runs.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <iterator>
#include <ranges>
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
    if (const Success* found = FindUnexpired({StoreOf(from.name_space), command.resource, key})) {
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
  Key key{StoreOf(id), command.resource, command.key};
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
  MakeWayFor(context.timers, key);
  const Slot tenant = namespaces_.TenantOf(StoreOf(id), from.principal);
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
  const auto found = successes_.find({StoreOf(from.name_space), command.resource, command.key});
  if (found == successes_.end()) {
    return {false};
  }
  Forget(context.timers, found);
  return {true};
}

RunsView Runs::Answer(const Look& look, const ListRuns& query) const {
  const NamespaceId store = StoreOf(look.name_space);
  Position start{store, query.prefix, 0};
  if (const std::string_view from = query.from; !from.empty()) {
    std::uint64_t number = 0;
    std::from_chars(from.begin(), from.end(), number);
    start = std::max(start, Position{store, from.substr(from.find('@') + 1), number});
  }
  RunsView view;
  std::size_t bytes = 0;
  for (auto at = by_lock_.lower_bound(start); at != by_lock_.end(); ++at) {
    const auto [id, resource, number] = at->first;
    if (id != store || !resource.starts_with(query.prefix)) {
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
  const auto last = FindLast(StoreOf(look.name_space), resource);
  return last.has_value() ? std::optional(ViewOf(*last, look.as_of)) : std::nullopt;
}

std::uint64_t Runs::Count(NamespaceId id) const {
  const auto numbers = numbers_by_store_.find(StoreOf(id));
  return numbers == numbers_by_store_.end() ? 0 : numbers->second.size();
}

bool Runs::HasUnexpired(NamespaceId id) const {
  const auto numbers = numbers_by_store_.find(StoreOf(id));
  return numbers != numbers_by_store_.end() &&
         !std::ranges::all_of(numbers->second,
                              [&](std::uint64_t number) { return expired_.contains(number); });
}

std::uint64_t Runs::Room() const {
  return kRunsMax - std::min(kRunsMax, successes_.size() - expired_.size());
}

void Runs::Pin(NamespaceId id) {
  if (pins_.try_emplace(namespaces_.At(id).name, id).second) {
    namespaces_.Keep(id);
  }
}

void Runs::Unpin(std::string_view name) {
  if (const auto pin = pins_.find(name); pin != pins_.end()) {
    const NamespaceId id = pin->second;
    HF_CHECK(namespaces_.At(id).deleted, "a pin ends only after its namespace has closed");
    pins_.erase(pin);
    namespaces_.Drop(id);
    swept_at_.reset();
  }
}

std::vector<CopiedRun> Runs::Export(const std::vector<NamespaceId>& ids, std::uint64_t after,
                                    std::size_t count_max, std::size_t bytes_max,
                                    Timestamp now) const {
  std::vector<std::uint64_t> numbers;
  for (const NamespaceId id : ids) {
    if (const auto found = numbers_by_store_.find(StoreOf(id)); found != numbers_by_store_.end()) {
      numbers.append_range(
          std::ranges::subrange(found->second.upper_bound(after), found->second.end()) |
          std::views::take(count_max));
    }
  }
  std::ranges::sort(numbers);
  std::vector<CopiedRun> records;
  std::size_t bytes = 0;
  for (const std::uint64_t number : numbers) {
    if (records.size() == count_max || bytes >= bytes_max) {
      break;
    }
    const auto at = by_number_.at(number);
    const Success& success = at->second;
    RunView view = ViewOf(at, now);
    const CopiedRun& record = records.emplace_back(
        number, namespaces_.At(std::get<NamespaceId>(at->first)).name, std::move(view.resource),
        success.HasExpired() ? "" : namespaces_.TenantAt(success.tenant).principal,
        success.lease_id, std::move(view.run),
        // A record is valid up to and including its last instant.
        success.HasExpired() ? Duration{} : std::max(view.remaining, Duration(1)));
    bytes += record.name_space.size() + record.resource.size() + record.principal.size() +
             record.run.key.size() + record.run.owner.size();
  }
  return records;
}

// The tenant's limit does not apply, because the other log has admitted the record under it.
bool Runs::Import(Context& context, const CopiedRun& record) {
  const auto pin = pins_.find(record.name_space);
  HF_CHECK(pin != pins_.end(), "a record is imported under a pinned name");
  Key key{pin->second, record.resource, record.run.key};
  MakeWayFor(context.timers, key);
  Success success{
      0, kNoSlot, record.lease_id, record.run.token, record.run.owner, record.run.succeeded_at};
  if (record.remaining > Duration{}) {
    success.tenant = Room() == 0 ? kNoSlot : namespaces_.TenantOf(pin->second, record.principal);
    if (success.tenant == kNoSlot) {
      return false;
    }
    success.forget_at = context.now + record.remaining;
  }
  success.number = ++last_number_;
  Add(context.timers, std::move(key), std::move(success));
  LimitExpired(context.timers);
  return true;
}

NamespaceId Runs::StoreOf(NamespaceId id) const {
  const auto pin = pins_.find(namespaces_.At(id).name);
  return pin == pins_.end() ? id : pin->second;
}

bool Runs::IsPinned(NamespaceId id) const {
  const auto pin = pins_.find(namespaces_.At(id).name);
  return pin != pins_.end() && pin->second == id;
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
  const Slot tenant = namespaces_.FindTenant(StoreOf(from.name_space), from.principal);
  if ((tenant == kNoSlot ? 0 : namespaces_.TenantAt(tenant).runs) >= limit + tenant_allowance) {
    return RefusalAtLimit(RefusalCode::kTenantLimit, "runs_per_tenant", limit);
  }
  if (successes_.size() - expired_.size() >= kRunsMax + service_allowance) {
    return RefusalAtLimit(RefusalCode::kStateFull, "runs", kRunsMax);
  }
  return std::nullopt;
}

void Runs::MakeWayFor(Timers& timers, const Key& key) {
  if (const auto earlier = successes_.find(key); earlier != successes_.end()) {
    Forget(timers, earlier);
  }
  const auto& [id, resource, run_key] = key;
  if (const auto last = FindLast(id, resource); last && (*last)->second.HasExpired()) {
    Forget(timers, *last);
  }
}

void Runs::LimitExpired(Timers& timers) {
  if (expired_.size() > kExpiredRunsMax) {
    Forget(timers, by_number_.at(*expired_.begin()));
  }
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
  numbers_by_store_[std::get<NamespaceId>(at->first)].insert(at->second.number);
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
  const NamespaceId id = std::get<NamespaceId>(at->first);
  auto& numbers = numbers_by_store_.at(id);
  numbers.erase(success.number);
  if (numbers.empty()) {
    numbers_by_store_.erase(id);
  }
  namespaces_.Drop(id);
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
  LimitExpired(context.timers);
  return true;
}

void Runs::OnBatchEnd(Context& context) {
  if (swept_at_ == namespaces_.closed()) {
    return;
  }
  for (auto at = successes_.begin(); at != successes_.end();) {
    const NamespaceId id = std::get<NamespaceId>(at->first);
    if (!namespaces_.At(id).deleted || IsPinned(id)) {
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
