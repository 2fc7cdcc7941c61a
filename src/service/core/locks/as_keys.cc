// The methods of Locks through which the Keys part reads, grants, extends and releases Redis locks,
// and issues tokens without a lease.
#include "common/base/lock_name.h"
#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

// The cursor of a scan is the slot of a resource, and bits of its hash that show whether the slot
// still has that resource.
constexpr unsigned kCursorSlotBits = 23;
static_assert(kResourcesMax < std::size_t{1} << kCursorSlotBits);

std::uint64_t ScanCursorOf(Slot slot, const Resource& resource) {
  return (resource.hash >> 34U << kCursorSlotBits) | slot;
}

}  // namespace

Refused RefusalAtLimit(RefusalCode code, const char* limit, std::uint64_t value) {
  Refused refused;
  refused.code = code;
  refused.limit = limit + ("=" + std::to_string(value));
  return refused;
}

// After a recovery, a restored lease may already have been released. It must not be extended,
// because some clients reacquire a lock by extending it.
bool Locks::MayExtend(const Look& look, const Lease& lease) const {
  const Duration hold_max = namespaces_.At(look.name_space).policy.hold_max;
  return !GrantsBlocked(look.as_of) && RecoveryBlock(look.name_space, look.as_of) <= Duration{} &&
         !lease.revoking && (hold_max <= Duration{} || lease.granted_at + hold_max >= look.as_of);
}

KeyState Locks::ViewKey(const Look& look, const std::string& name) const {
  const Slot slot = resources_.Find(look.name_space, name);
  if (slot == kNoSlot || resources_[slot].is_free()) {
    return {};
  }
  const Resource& resource = resources_[slot];
  if (resource.key_value == nullptr ||
      holds_.IsOver(look.floors, holds_[resource.lease], look.as_of)) {
    const ResourceView view = ViewShort(look.floors, resource, look.as_of);
    if (view.state == ResourceState::kTaken) {
      return {KeyStatus::kNative, {view.holder->token}, view.holder->left};
    }
    return view.state == ResourceState::kFree
               ? KeyState{}
               : KeyState{KeyStatus::kDelayed, {resource.last_token}, view.delay_left};
  }
  const Lease& lease = holds_[resource.lease];
  return {.status = MayExtend(look, lease) ? KeyStatus::kHeld : KeyStatus::kEnding,
          .version = {lease.token, lease.deadline},
          .left = holds_.EndOf(look.floors, lease).at - look.as_of,
          .value = *resource.key_value,
          .principal = namespaces_.TenantAt(lease.tenant).principal,
          .owner = lease.owner};
}

KeyState Locks::SettleKey(Context& context, NamespaceId id, const std::string& name) {
  Settle(context, id, name);
  return ViewKey({context.floors, context.now, id}, name);
}

std::optional<Refused> Locks::WhyNotGrant(Context& context, NamespaceId id, Slot tenant,
                                          const Needs& needs) {
  const Policy& policy = namespaces_.At(id).policy;
  if (needs.tokens == 0) {
    return std::nullopt;
  }
  if (policy.strict && policy.protection == Guarantee::kAdvisory) {
    return Refuse(context, RefusalCode::kFencingRequired, kNoSlot, kNoSlot);
  }
  if (GrantsBlocked(context.now)) {
    return Refuse(context, RefusalCode::kGrantsBlocked, kNoSlot, kNoSlot);
  }
  if (std::optional<Refused> barred = WhyBarred(context, id, needs.tokens, kNoSlot)) {
    return barred;
  }
  if (last_token_ + needs.tokens > kTokenMax || resources_.size() + needs.holds > kResourcesMax) {
    return Refuse(context, RefusalCode::kStateFull, kNoSlot, kNoSlot);
  }
  if (needs.holds > 0 &&
      namespaces_.TenantAt(tenant).holds + needs.holds > policy.holds_per_tenant) {
    Refused refused = Refuse(context, RefusalCode::kTenantLimit, kNoSlot, kNoSlot);
    refused.limit = "holds_per_tenant=" + std::to_string(policy.holds_per_tenant);
    return refused;
  }
  return std::nullopt;
}

void Locks::GrantKey(Context& context, Slot tenant, const KeyStep& step, const std::string& owner,
                     const Id128& lease_id) {
  const Slot slot = resources_.FindOrAdd(namespaces_.TenantAt(tenant).name_space, step.resource);
  Resource& resource = resources_[slot];
  // The grant time is kept, so that a holder cannot evade the hold limit by changing its value.
  const Timestamp since = resource.held() ? holds_[resource.lease].granted_at : context.now;
  if (resource.held()) {
    holds_.End(context, resource.lease, {context.now, Cause::kReleased}, /*may_delay=*/false);
  }
  std::vector<MetadataEntry> metadata;
  if (step.resource.find('%') != std::string::npos) {
    if (std::string key = KeyOfLockName(step.resource);
        CheckText(key, kResourceBytesMax, "key").ok()) {
      metadata.push_back({"key", std::move(key)});
    }
  }
  const std::string no_proclamation;
  const Duration lifetime = step.Lifetime(resources_.PolicyOf(resource).redis_endless_locks);
  resource.key_value = std::make_unique<std::string>(step.value);
  const Claim claim{lease_id, tenant, kNoSlot, lifetime, &owner, &metadata, &no_proclamation};
  holds_.Backdate(holds_.Begin(context, slot, claim, ++last_token_, Cause::kAcquired), since);
}

void Locks::RetimeKey(Context& context, NamespaceId id, const KeyStep& step) {
  holds_.Retime(context, resources_[resources_.Find(id, step.resource)].lease,
                step.Lifetime(namespaces_.At(id).policy.redis_endless_locks));
}

void Locks::EndKey(Context& context, NamespaceId id, const std::string& name) {
  EndNow(context, resources_[resources_.Find(id, name)].lease, Cause::kReleased);
}

void Locks::BreakKey(Context& context, NamespaceId id, const std::string& name,
                     const char* reason) {
  const Slot slot = resources_.Find(id, name);
  holds_.Break(context, resources_[slot].lease, reason);
  HandOver(context, slot);
}

KeyNamesView Locks::ListKeys(const Look& look, const ScanKeys& query,
                             const ResourcesByName& names) const {
  // This bounds the time that a front needs to match the names of a page with a pattern.
  constexpr std::size_t kNameBytesPerPage = std::size_t{128} << 10U;
  std::string_view from = query.from;
  if (const auto slot = static_cast<Slot>(query.cursor % (1U << kCursorSlotBits));
      resources_.slab().IsValid(slot) && resources_[slot].name_space == look.name_space &&
      ScanCursorOf(slot, resources_[slot]) == query.cursor) {
    from = resources_[slot].name;
  }
  KeyNamesView view;
  std::size_t examined = 0;
  std::size_t name_bytes = 0;
  for (const std::string_view prefix : query.prefixes) {
    for (auto at = names.lower_bound(ResourceKeyView(look.name_space, std::max(prefix, from)));
         at != names.end() && at->first.first == look.name_space &&
         at->first.second.starts_with(prefix);
         ++at) {
      const Resource& resource = resources_[at->second];
      // A cursor is valid only while its resource exists, and a free one may soon be forgotten.
      const bool is_full = view.names.size() == query.page_size || name_bytes >= kNameBytesPerPage;
      if ((is_full && resource.held()) || ++examined > kEntriesExaminedMax) {
        view.next = resource.name;
        view.cursor = ScanCursorOf(at->second, resource);
        return view;
      }
      if (resource.key_value != nullptr &&
          !holds_.IsOver(look.floors, holds_[resource.lease], look.as_of)) {
        name_bytes += resource.name.size();
        view.names.push_back(resource.name);
      }
    }
  }
  return view;
}

Token Locks::DrawToken() {
  return Planted(Bug::kAllottedTokenReused) ? last_token_ + 1 : ++last_token_;
}

Outcome Locks::Allot(Context& context, NamespaceId id, const std::string& name) {
  // A new token would fence off a holder whose lease is still valid.
  if (const KeyStatus status = SettleKey(context, id, name).status; status != KeyStatus::kFree) {
    return Refuse(context,
                  status == KeyStatus::kDelayed ? RefusalCode::kDelayed : RefusalCode::kHeld,
                  resources_.Find(id, name), kNoSlot);
  }
  if (std::optional<Refused> refused = WhyNotGrant(context, id, kNoSlot, {.tokens = 1})) {
    return std::move(*refused);
  }
  return TokenAllotted{DrawToken()};
}

void Locks::SaveKeyValues(Saver& saver) const {
  for (const auto& [key, slot] : resources_.names().InUse()) {
    if (const auto& value = resources_[slot].key_value; value != nullptr) {
      saver(key.first, key.second, *value);
    }
  }
  saver(NamespaceId{0});
}

void Locks::LoadKeyValues(ArchiveReader& reader) {
  NamespaceId id = 0;
  for (reader(id); id != 0 && reader.ok(); reader(id)) {
    std::string name;
    auto value = std::make_unique<std::string>();
    reader(name, *value);
    const Slot slot = resources_.Find(id, name);
    if (slot == kNoSlot || resources_[slot].lease == kNoSlot ||
        holds_[resources_[slot].lease].session != kNoSlot) {
      return reader.Fail();
    }
    resources_[slot].key_value = std::move(value);
  }
}

}  // namespace holdfast::core
