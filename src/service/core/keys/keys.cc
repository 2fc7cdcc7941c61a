#include "service/core/keys/keys.h"

#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/keys/fields.h"
#include "service/core/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

bool Fits(const KeyStep& step, const KeyState& key) {
  if (step.seen != key.stamp && !Planted(Bug::kKeyGuardIgnored)) {
    return false;
  }
  return step.verb == KeyVerb::kKeep || key.use == KeyUse::kHeld ||
         (key.use == KeyUse::kFree && step.verb == KeyVerb::kGrant) ||
         (key.use == KeyUse::kEnding && step.verb == KeyVerb::kEnd);
}

Refused AtLimit(RefusalCode code, const char* limit, std::uint64_t value) {
  Refused refused;
  refused.code = code;
  refused.limit = limit + ("=" + std::to_string(value));
  return refused;
}

// The next owner of a domain waits for ttl_max, so no key may last longer where that matters.
bool OutlastsPromise(const Namespace& entry, const ChangeKeys& command) {
  return entry.tenure.epoch != 0 && entry.policy.protection == Guarantee::kAdvisory &&
         std::any_of(command.steps.begin(), command.steps.end(), [&](const KeyStep& step) {
           return step.Promises() && step.Lifetime() > entry.policy.ttl_max;
         });
}

}  // namespace

Status Keys::Admit(NamespaceId id, const ChangeKeys& command) const {
  if (const Namespace& entry = namespaces_.At(id); OutlastsPromise(entry, command)) {
    return InvalidArgument(
        "ttl", "at most " + std::to_string(ToMillis(entry.policy.ttl_max)) + "ms",
        "the namespace is advisory and of a domain: a lock needs an expiry within its ttl_max");
  }
  const Duration hold_max = namespaces_.At(id).policy.hold_max;
  for (const KeyStep& step : command.steps) {
    if (step.Promises() && hold_max > Duration{} && step.Lifetime() > hold_max) {
      return InvalidArgument("ttl", "at most " + std::to_string(ToMillis(hold_max)) + "ms",
                             "the namespace has a hold_max: a lock needs an expiry within it");
    }
  }
  return {};
}

Outcome Keys::Run(Context& context, const Origin& from, const ChangeKeys& command) {
  const Slot tenant = namespaces_.TenantOf(from.name_space, from.principal);
  if (tenant == kNoSlot) {
    return AtLimit(RefusalCode::kStateFull, "tenants", kTenantsMax);
  }
  requests_.NoteClient(context, tenant, command.client);
  // With a blank, so that no native request has this id.
  const std::string request =
      command.client.client_id + ' ' + std::to_string(command.client.sequence);
  const Slot known = requests_.Find(tenant, request);
  if (known != kNoSlot && Planted(Bug::kKeyChangeDecidedTwice)) {
    return Decide(context, from.name_space, tenant, command);
  }
  if (known != kNoSlot || requests_.IsBelowWatermark(tenant, command.client)) {
    return KeysChanged{.done = known != kNoSlot && requests_.At(known).kind == RecordKind::kGranted,
                       .repeated = true};
  }
  // A tenant whose memory is full must still be able to keep and to release what it has; the
  // front's watermark bounds those records.
  if (!requests_.HasRoom(tenant, request) && command.TakesSpace()) {
    namespaces_.ForgetIfIdle(tenant);
    return AtLimit(RefusalCode::kTenantLimit, "request_bytes_per_tenant",
                   namespaces_.At(from.name_space).policy.request_bytes_per_tenant);
  }
  const Slot record = requests_.Add(context, tenant, request, command.client);
  Outcome outcome = Decide(context, from.name_space, tenant, command);
  requests_.At(record).kind = Succeeded(outcome) ? RecordKind::kGranted : RecordKind::kRefused;
  return outcome;
}

Outcome Keys::Decide(Context& context, NamespaceId id, Slot tenant, const ChangeKeys& command) {
  if (const Namespace& entry = namespaces_.At(id); OutlastsPromise(entry, command)) {
    return AtLimit(RefusalCode::kTenantLimit, "ttl_max_ms",
                   static_cast<std::uint64_t>(ToMillis(entry.policy.ttl_max)));
  }
  Locks::Needs needs;
  for (const KeyStep& step : command.steps) {
    const KeyState key = locks_.SettleKey(context, id, step.resource);
    if (!Fits(step, key)) {
      return KeysChanged{};
    }
    if (step.verb == KeyVerb::kGrant) {
      ++needs.tokens;
      needs.holds +=
          key.use == KeyUse::kFree || key.principal != namespaces_.TenantAt(tenant).principal ? 1
                                                                                              : 0;
    }
  }
  if (std::optional<Refused> refused = locks_.WhyNotGrant(context, id, tenant, needs)) {
    return std::move(*refused);
  }
  for (std::size_t i = 0; i < command.steps.size(); ++i) {
    const KeyStep& step = command.steps[i];
    if (step.verb == KeyVerb::kGrant) {
      locks_.GrantKey(context, tenant, step, command.owner, command.LeaseOf(i));
    } else if (step.verb == KeyVerb::kRetime) {
      locks_.RetimeKey(context, id, step);
    }
    NoteTtl(context.now, step.Promises() ? step.Lifetime() : Duration{});
  }
  // Last, since a hand-over could use up what the grants were counted against.
  for (const KeyStep& step : command.steps) {
    if (step.verb == KeyVerb::kEnd) {
      locks_.EndKey(context, id, step.resource);
    }
  }
  return KeysChanged{.done = true};
}

void Keys::AddPromises(Promises& promises) const {
  promises.AddRedisExpiry(std::max(longest_[0], longest_[1]));
}

void Keys::NoteTtl(Timestamp now, Duration ttl) {
  if (now - day_began_ > kKeyTtlMax) {
    day_began_ = now;
    longest_ = {Duration{}, longest_[0]};
  }
  longest_[0] = std::max(longest_[0], ttl);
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
  saver(scripts_, longest_[0], longest_[1], day_began_);
  locks_.SaveKeyValues(saver);
}

void Keys::Load(ArchiveReader& reader, Timers& /*timers*/) {
  reader(scripts_, longest_[0], longest_[1], day_began_);
  locks_.LoadKeyValues(reader);
}

std::string Keys::FindInconsistency(const Timers& /*timers*/, const EpochFloors& /*floors*/) const {
  return scripts_.size() > kScriptsKept ? "too many scripts are kept" : "";
}

}  // namespace holdfast::core
