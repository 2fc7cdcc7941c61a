// Applies conditional changes of Redis keys, and stores scripts.
#include "service/core/keys/keys.h"

#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/keys/fields.h"
#include "service/core/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

bool CanApplyKeyStep(const KeyStep& step, const KeyState& key) {
  if (step.seen != key.version && !Planted(Bug::kKeyGuardIgnored)) {
    return false;
  }
  return step.action == KeyAction::kKeep || key.status == KeyStatus::kHeld ||
         (key.status == KeyStatus::kFree && step.action == KeyAction::kGrant) ||
         (key.status == KeyStatus::kEnding && step.action == KeyAction::kEnd);
}

// The next region that owns a domain waits only for ttl_max. So in an advisory namespace of a
// domain, no key may last longer than that.
bool ExceedsDomainTtl(const Namespace& entry, const ChangeKeys& command) {
  return entry.tenure.epoch != 0 && entry.policy.protection == Guarantee::kAdvisory &&
         std::any_of(command.steps.begin(), command.steps.end(), [&](const KeyStep& step) {
           return step.SetsExpiry() && step.Lifetime() > entry.policy.ttl_max;
         });
}

}  // namespace

Status Keys::Admit(NamespaceId id, const ChangeKeys& command) const {
  if (const Namespace& entry = namespaces_.At(id); ExceedsDomainTtl(entry, command)) {
    return InvalidArgument("ttl",
                           "at most " + std::to_string(ToMillis(entry.policy.ttl_max)) + "ms",
                           "the namespace is advisory and belongs to a domain, so a lock needs an "
                           "expiry no longer than its ttl_max");
  }
  const Policy& policy = namespaces_.At(id).policy;
  const Duration hold_max = policy.hold_max;
  for (const KeyStep& step : command.steps) {
    if (step.SetsExpiry() && hold_max > Duration{} && step.Lifetime() > hold_max) {
      return InvalidArgument(
          "ttl", "at most " + std::to_string(ToMillis(hold_max)) + "ms",
          "the namespace has a hold_max, so a lock needs an expiry no longer than that");
    }
    const Duration lifetime = step.Lifetime(policy.redis_endless_locks);
    if (step.SetsExpiry() && lifetime > policy.redis_ttl_max && !IsEndless(lifetime)) {
      return InvalidArgument(
          "ttl", "at most " + std::to_string(ToMillis(policy.redis_ttl_max)) + "ms",
          "invalid expire time: a lock needs an expiry no longer than the namespace's "
          "redis_ttl_max");
    }
  }
  return {};
}

Outcome Keys::Run(Context& context, const Origin& from, const ChangeKeys& command) {
  const Slot tenant = namespaces_.TenantOf(from.name_space, from.principal);
  if (tenant == kNoSlot) {
    return RefusalAtLimit(RefusalCode::kStateFull, "tenants", kTenantsMax);
  }
  requests_.NoteClient(context, tenant, command.client);
  // The id contains a space, so it cannot collide with the id of a native request.
  const std::string request =
      command.client.client_id + ' ' + std::to_string(command.client.sequence);
  const Slot known = requests_.Find(tenant, request);
  if (known != kNoSlot && Planted(Bug::kKeyChangeDecidedTwice)) {
    return ApplyChange(context, from.name_space, tenant, command);
  }
  if (known != kNoSlot || requests_.IsBelowWatermark(tenant, command.client)) {
    return KeysChanged{.done = known != kNoSlot && requests_.At(known).kind == RecordKind::kGranted,
                       .repeated = true,
                       .token = known != kNoSlot ? requests_.At(known).token : 0};
  }
  // A tenant whose request memory is full must still be able to extend and release its keys. The
  // front's watermark bounds the number of those records.
  if (!requests_.HasRoom(tenant, request) && command.TakesSpace()) {
    namespaces_.ForgetIfIdle(tenant);
    return RefusalAtLimit(RefusalCode::kTenantLimit, "request_bytes_per_tenant",
                          namespaces_.At(from.name_space).policy.request_bytes_per_tenant);
  }
  const Slot record = requests_.Add(context, tenant, request, command.client);
  Outcome outcome = ApplyChange(context, from.name_space, tenant, command);
  requests_.At(record).kind = Succeeded(outcome) ? RecordKind::kGranted : RecordKind::kRefused;
  if (const auto* changed = std::get_if<KeysChanged>(&outcome)) {
    requests_.At(record).token = changed->token;
  }
  return outcome;
}

Outcome Keys::ApplyChange(Context& context, NamespaceId id, Slot tenant,
                          const ChangeKeys& command) {
  if (const Namespace& entry = namespaces_.At(id); ExceedsDomainTtl(entry, command)) {
    return RefusalAtLimit(RefusalCode::kTenantLimit, "ttl_max_ms",
                          static_cast<std::uint64_t>(ToMillis(entry.policy.ttl_max)));
  }
  Locks::Needs needs;
  bool draws_token = false;
  for (const KeyStep& step : command.steps) {
    if (!step.IsAboutKey()) {
      draws_token = draws_token || step.action == KeyAction::kDrawToken;
      continue;
    }
    const KeyState key = locks_.SettleKey(context, id, step.resource);
    if (!CanApplyKeyStep(step, key)) {
      if (Planted(Bug::kOutdatedChangePublishes)) {
        Publish(context, id, command);
      }
      return KeysChanged{};
    }
    if (step.action == KeyAction::kGrant) {
      ++needs.tokens;
      needs.holds +=
          key.status == KeyStatus::kFree || key.principal != namespaces_.TenantAt(tenant).principal
              ? 1
              : 0;
    }
  }
  const bool grants = needs.tokens > 0;
  needs.tokens += draws_token && !grants ? 1 : 0;
  if (std::optional<Refused> refused = locks_.WhyNotGrant(context, id, tenant, needs)) {
    return std::move(*refused);
  }
  KeysChanged changed{.done = true, .endless = namespaces_.At(id).policy.redis_endless_locks};
  for (std::size_t i = 0; i < command.steps.size(); ++i) {
    const KeyStep& step = command.steps[i];
    if (step.action == KeyAction::kGrant) {
      locks_.GrantKey(context, tenant, step, command.owner, command.LeaseOf(i));
    } else if (step.action == KeyAction::kSetTtl) {
      locks_.RetimeKey(context, id, step);
    }
    // An endless lock blocks only its own namespace after a recovery (Promises::AddTtl).
    const Duration lifetime = step.Lifetime(changed.endless);
    RecordTtl(context.now, step.SetsExpiry() && !IsEndless(lifetime) ? lifetime : Duration{});
  }
  if (draws_token) {
    changed.token = grants ? locks_.last_token() : locks_.DrawToken();
  }
  // Releases come last, because a handover to a waiter could use up the capacity that the grants
  // were checked against.
  for (const KeyStep& step : command.steps) {
    if (step.action == KeyAction::kEnd) {
      locks_.EndKey(context, id, step.resource);
    }
  }
  Publish(context, id, command);
  return changed;
}

// Messages are events, so they reach subscribers only after their batch has been committed.
void Keys::Publish(Context& context, NamespaceId id, const ChangeKeys& command) const {
  for (const KeyStep& step : command.steps) {
    if (step.action != KeyAction::kPublish) {
      continue;
    }
    Event& event = context.out.events.emplace_back();
    event.kind = KeyMessages::kPublished;
    event.name_space = namespaces_.At(id).name;
    event.resource = step.resource;
    event.value = step.value;
    event.of_key = true;
    for (const KeyStep& other : command.steps) {
      if (other.IsAboutKey()) {
        event.keys.push_back(other.resource);
      }
    }
  }
}

KeysFlushed Keys::Run(Context& context, const Origin& from, const FlushKeys& command) {
  KeyNamesView page = locks_.ListKeysForCommand(
      {context.floors, context.now, from.name_space},
      {.name_space = {}, .prefixes = {""}, .from = command.from, .page_size = kListPageMax});
  for (const std::string& name : page.names) {
    locks_.BreakKey(context, from.name_space, name, "FLUSHDB");
  }
  return {page.names.size(), std::move(page.next)};
}

KeyNamesView Keys::Answer(const Look& look, const ScanKeys& query) const {
  return locks_.ListKeys(look, query);
}

void Keys::AddPromises(Promises& promises) const {
  // Only RecordTtl sets these, so they tell whether there has ever been a Redis lock.
  if (const Duration longest = std::max(longest_ttls_[0], longest_ttls_[1]);
      longest > Duration{} || period_began_ > Timestamp{}) {
    promises.AddRedisLocks(longest);
  }
  for (const auto& [name, id] : namespaces_.by_name()) {
    if (namespaces_.At(id).policy.redis_endless_locks) {
      promises.AddTtl(id, kKeyTtlEndless);
    }
  }
}

// A TTL is remembered for at least one period, which is never shorter than the TTL. Locks of
// several days belong to jobs that run seldom, so their period is at least a month.
void Keys::RecordTtl(Timestamp now, Duration ttl) {
  constexpr Duration kMonth = 31 * kKeyTtlDefault;
  const Duration longest = std::max(longest_ttls_[0], longest_ttls_[1]);
  const Duration period = longest > kKeyTtlDefault ? std::max(longest, kMonth) : kKeyTtlDefault;
  if (now - period_began_ > period) {
    period_began_ = now;
    longest_ttls_ = {Duration{}, longest_ttls_[0]};
  }
  longest_ttls_[0] = std::max(longest_ttls_[0], ttl);
}

Outcome Keys::Run(Context& context, const Origin& from, const AllotToken& command) {
  return locks_.Allot(context, from.name_space, command.resource);
}

Done Keys::Run(Context& /*context*/, const Origin& /*from*/, const KeepScript& command) {
  std::erase_if(scripts_, [&](const KeepScript& kept) { return kept.sha1 == command.sha1; });
  if (scripts_.size() >= kScriptsKept) {
    scripts_.erase(scripts_.begin());
  }
  scripts_.push_back(command);
  return {};
}

KeysView Keys::Answer(const Look& look, const ReadKeys& query) const {
  KeysView view;
  view.keys.reserve(query.resources.size());
  for (const std::string& resource : query.resources) {
    view.keys.push_back(locks_.ViewKey(look, resource));
  }
  return view;
}

ScriptView Keys::Answer(const Look& /*look*/, const FindScript& query) const {
  for (const KeepScript& kept : scripts_) {
    if (kept.sha1 == query.sha1) {
      return {kept.text};
    }
  }
  return {};
}

void Keys::Save(Saver& saver) const {
  saver(scripts_, longest_ttls_[0], longest_ttls_[1], period_began_);
  locks_.SaveKeyValues(saver);
}

void Keys::Load(ArchiveReader& reader, Timers& /*timers*/) {
  reader(scripts_, longest_ttls_[0], longest_ttls_[1], period_began_);
  locks_.LoadKeyValues(reader);
}

std::string Keys::FindInconsistency(const Timers& /*timers*/, const EpochFloors& /*floors*/) const {
  return scripts_.size() > kScriptsKept ? "too many scripts are kept" : "";
}

}  // namespace holdfast::core
