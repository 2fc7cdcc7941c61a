// Applies writes to Lease objects and their locks, and answers queries about them.
#include "service/core/kubernetes/lease_objects.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/kubernetes/fields.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

Look PresentOf(const Context& context, NamespaceId id) {
  return {context.floors, context.now, id};
}

// Makes the object show who holds its lock.
void ShowHold(const std::optional<Locks::Hold>& hold, LeaseObject& object) {
  const bool is_other = hold.has_value() && !hold->of_kubernetes;
  if (!hold.has_value() || is_other) {
    object.content.holder.clear();
  }
  object.other_holder.reset();
  if (is_other) {
    object.other_holder = OtherHolder{hold->owner, hold->since, hold->renewed, hold->ttl};
    object.token = hold->token;
  }
}

// The lease id is a secret, so the public id of the object is a digest of it.
Id128 UidOf(const Id128& lease_id) {
  return Hash128("uid " + ToHex(lease_id));
}

}  // namespace

bool LeaseObjects::Entry::Matches(const LeasePreconditions& expected) const {
  return (IsZero(expected.uid) || expected.uid == object.uid) &&
         (expected.version == 0 || expected.version == object.version ||
          expected.version == version_before_end || Planted(Bug::kLeaseVersionIgnored));
}

const LeaseObjects::Entry* LeaseObjects::Find(NamespaceId id, const std::string& name) const {
  const auto table = tables_.find(namespaces_.At(id).name);
  if (table == tables_.end() || table->second.id != id) {
    return nullptr;
  }
  const auto entry = table->second.entries.find(name);
  return entry == table->second.entries.end() ? nullptr : &entry->second;
}

LeaseObjects::Entry* LeaseObjects::Find(NamespaceId id, const std::string& name) {
  return const_cast<Entry*>(std::as_const(*this).Find(id, name));  // NOLINT: `this` is not const.
}

std::uint64_t LeaseObjects::EpochOf(NamespaceId id) const {
  return namespaces_.Exists(id) ? namespaces_.At(id).tenure.epoch : 0;
}

void LeaseObjects::Publish(NamespaceId id, LeaseChange::Kind kind, LeaseObject& object,
                           std::optional<std::string> labels_before) {
  object.version = changes_.Add(EpochOf(id), {kind, object, std::move(labels_before)});
}

void LeaseObjects::FollowLock(Context& context, NamespaceId id, Entry& entry) {
  LeaseObject& object = entry.object;
  const std::optional<Locks::Hold> hold = locks_.ViewHold(PresentOf(context, id), object.name);
  if (hold.has_value() ? entry.IsHeld() && hold->token == object.token : !entry.IsHeld()) {
    return;
  }
  entry.version_before_end = hold.has_value() || object.other_holder ? 0 : object.version;
  ShowHold(hold, object);
  Publish(id, LeaseChange::Kind::kModified, object);
}

std::optional<Locks::Hold> LeaseObjects::Settle(Context& context, NamespaceId id,
                                                const std::string& name) {
  locks_.SettleKey(context, id, name);
  if (Entry* entry = Find(id, name)) {
    FollowLock(context, id, *entry);
  }
  return locks_.ViewHold(PresentOf(context, id), name);
}

void LeaseObjects::RemoveClosedNamespaces() {
  std::erase_if(tables_, [&](const auto& named) {
    const Table& table = named.second;
    if (namespaces_.Exists(table.id) && !namespaces_.At(table.id).deleted) {
      return false;
    }
    for (const auto& [name, entry] : table.entries) {
      LeaseObject last = entry.object;
      Publish(table.id, LeaseChange::Kind::kDeleted, last);
    }
    size_ -= table.entries.size();
    return true;
  });
}

void LeaseObjects::OnBatchEnd(Context& context) {
  recent_holders_.AdvanceTo(context.now);
  RemoveClosedNamespaces();
  for (std::size_t i = 0; !tables_.empty() && i < context.out.events.size(); ++i) {
    const Event& event = context.out.events[i];
    const auto table = event.kind == EventKind::kGranted || event.kind == EventKind::kEnded
                           ? tables_.find(event.name_space)
                           : tables_.end();
    if (table == tables_.end()) {
      continue;
    }
    if (const auto entry = table->second.entries.find(event.resource);
        entry != table->second.entries.end()) {
      FollowLock(context, table->second.id, entry->second);
    }
  }
}

void LeaseObjects::OnRecovery(Context& /*context*/) {
  changes_.SkipLostChanges();
  recent_holders_.ForgetAll();
}

bool LeaseObjects::MayHaveFormerHolder(const Look& look, const LeaseObject& object,
                                       const Locks::Hold& hold) const {
  if (recent_holders_.HasOtherHolder(object, hold.principal, look.as_of)) {
    return true;
  }
  // The rest is about holders whose writes this node has not seen. They wrote before the grant. A
  // lease that cannot be renewed, such as one from a backup, is left out so that it can be given
  // up.
  if (hold.renewed - hold.since >= RecentHolders::kDurationsKept * hold.ttl || !hold.may_extend) {
    return false;
  }
  const bool began_with_object = hold.since == object.created;
  const bool domain_has_moved = EpochOf(look.name_space) > 1;
  return (began_with_object && domain_has_moved) ||
         ((!began_with_object || object.content.transitions > 0) &&
          recent_holders_.MayBeIncomplete(look.as_of, hold.ttl));
}

Status LeaseObjects::Admit(const Look& look, const std::string& principal,
                           const WriteLease& command) const {
  if (!command.content.holder.empty()) {
    return CheckDuration(command, namespaces_.At(look.name_space).policy.ttl_max);
  }
  const Entry* entry = Find(look.name_space, command.resource);
  const std::optional<Locks::Hold> hold = locks_.ViewHold(look, command.resource);
  const bool would_release = entry != nullptr && hold.has_value() && hold->of_kubernetes &&
                             hold->principal == principal && !command.create &&
                             command.expected.version != 0 && entry->Matches(command.expected);
  if (!would_release || !MayHaveFormerHolder(look, entry->object, *hold) ||
      Planted(Bug::kStaleReleaseFreesLease)) {
    return {};
  }
  // This is not a conflict, because client-go would retry that before it stops its controller.
  return InvalidArgument("spec.holderIdentity", "the current holder",
                         "cannot be cleared yet, because this release may come from a former "
                         "leader; the Lease will be free when it has run out");
}

LeaseChanged LeaseObjects::Refuse(const Look& look, const std::string& name,
                                  LeaseResult result) const {
  return {.result = result, .object = ViewObject(look, name)};
}

std::optional<LeaseResult> LeaseObjects::WhyNotWrite(Context& context, const Origin& from,
                                                     const WriteLease& command) {
  const std::optional<Locks::Hold> hold = Settle(context, from.name_space, command.resource);
  const Entry* entry = Find(from.name_space, command.resource);
  const std::string& holder = command.content.holder;
  if (command.create && (entry != nullptr || hold.has_value())) {
    return LeaseResult::kExists;
  }
  if (hold.has_value() && !hold->of_kubernetes) {
    return LeaseResult::kOtherHolder;
  }
  if (entry != nullptr && command.expected.version == 0) {
    return LeaseResult::kVersionMissing;
  }
  if (entry != nullptr ? !entry->Matches(command.expected) : !IsZero(command.expected.uid)) {
    return LeaseResult::kOutdated;
  }
  if (!hold.has_value()) {
    const KeyStatus status =
        locks_.ViewKey(PresentOf(context, from.name_space), command.resource).status;
    return status == KeyStatus::kDelayed && !holder.empty() ? std::optional(LeaseResult::kDelayed)
                                                            : std::nullopt;
  }
  HF_CHECK(entry != nullptr, "a lock that was taken through an object has that object");
  if (!holder.empty() && holder != entry->object.content.holder &&
      !Planted(Bug::kLeaseTakenFromHolder)) {
    return LeaseResult::kHeld;
  }
  // Controllers in two clusters may call themselves by the same name.
  if (hold->principal != from.principal) {
    return LeaseResult::kOtherPrincipal;
  }
  return holder.empty() || hold->may_extend || Planted(Bug::kRestoredLeaseRenews)
             ? std::nullopt
             : std::optional(LeaseResult::kNotRenewable);
}

Outcome LeaseObjects::Run(Context& context, const Origin& from, const WriteLease& command) {
  const NamespaceId id = from.name_space;
  if (const std::optional<LeaseResult> refusal = WhyNotWrite(context, from, command)) {
    return Refuse(PresentOf(context, id), command.resource, *refusal);
  }
  const Entry* entry = Find(id, command.resource);
  if (entry == nullptr) {
    // A namespace of this name may have been closed earlier in the batch.
    RemoveClosedNamespaces();
    const auto table = tables_.find(namespaces_.At(id).name);
    if (table != tables_.end() && table->second.entries.size() >= kLeaseObjectsPerNamespaceMax) {
      return RefusalAtLimit(RefusalCode::kTenantLimit, "lease_objects_per_namespace",
                            kLeaseObjectsPerNamespaceMax);
    }
    if (size_ >= kLeaseObjectsMax) {
      return RefusalAtLimit(RefusalCode::kStateFull, "lease_objects", kLeaseObjectsMax);
    }
  }
  const Policy& policy = namespaces_.At(id).policy;
  const bool was_held = entry != nullptr && entry->IsHeld();
  LeaseChanged changed{.result = was_held ? LeaseResult::kReleased : LeaseResult::kStored,
                       .token = was_held ? entry->object.token : 0};
  if (!command.content.holder.empty()) {
    // A shorter lease than the client expects would let it act after another has taken over.
    if (command.ttl > policy.ttl_max) {
      return RefusalAtLimit(RefusalCode::kTenantLimit, "ttl_max_ms",
                            static_cast<std::uint64_t>(ToMillis(policy.ttl_max)));
    }
    changed.ttl =
        command.ttl == Duration{} ? policy.ttl_default : std::max(command.ttl, policy.ttl_min);
    if (!was_held) {
      return Acquire(context, from, command, changed.ttl);
    }
    changed.result = LeaseResult::kRenewed;
    locks_.RetimeKey(context, id, {.resource = command.resource, .ttl = changed.ttl});
  } else if (was_held) {
    recent_holders_.RecordRelease(entry->object, from.principal);
    locks_.EndKey(context, id, command.resource);
  }
  Store(context, from, command, changed);
  return changed;
}

Outcome LeaseObjects::Acquire(Context& context, const Origin& from, const WriteLease& command,
                              Duration ttl) {
  const Slot tenant = namespaces_.TenantOf(from.name_space, from.principal);
  if (tenant == kNoSlot) {
    return RefusalAtLimit(RefusalCode::kStateFull, "tenants", kTenantsMax);
  }
  if (std::optional<Refused> refused =
          locks_.WhyNotGrant(context, from.name_space, tenant, {.tokens = 1, .holds = 1})) {
    namespaces_.ForgetIfIdle(tenant);
    return std::move(*refused);
  }
  LeaseChanged changed{.result = LeaseResult::kAcquired,
                       .token = locks_.GrantForKubernetes(context, tenant, command, ttl),
                       .ttl = ttl};
  Store(context, from, command, changed);
  return changed;
}

LeaseObjects::Entry& LeaseObjects::Create(Context& context, NamespaceId id,
                                          const WriteLease& command) {
  const std::string& name_space = namespaces_.At(id).name;
  Table& table = tables_.try_emplace(name_space, Table{id, {}}).first->second;
  HF_CHECK(table.id == id, "the table of a closed namespace is removed before its name is reused");
  Entry& entry = table.entries[command.resource];
  ++size_;
  entry.object = {name_space, command.resource, UidOf(command.lease_id), context.wall};
  const auto deleted = std::find_if(deleted_.begin(), deleted_.end(), [&](const Deleted& one) {
    return one.id == id && one.name == command.resource;
  });
  if (deleted != deleted_.end()) {
    entry.object.content.transitions = deleted->transitions;
    deleted_.erase(deleted);
  }
  return entry;
}

void LeaseObjects::Store(Context& context, const Origin& from, const WriteLease& command,
                         LeaseChanged& changed) {
  const NamespaceId id = from.name_space;
  Entry* found = Find(id, command.resource);
  changed.created = found == nullptr;
  Entry& entry = changed.created ? Create(context, id, command) : *found;
  LeaseObject& object = entry.object;
  LeaseContent before = std::exchange(object.content, command.content);
  object.content.transitions = std::max(object.content.transitions, before.transitions);
  object.token = std::max(object.token, changed.token);
  entry.version_before_end = 0;
  if (!object.content.holder.empty()) {
    recent_holders_.RecordWrite(object, from.principal, context.now, changed.ttl);
  }
  Publish(id, changed.created ? LeaseChange::Kind::kAdded : LeaseChange::Kind::kModified, object,
          changed.created || before.labels == object.content.labels
              ? std::nullopt
              : std::optional(std::move(before.labels)));
  changed.object = object;
}

LeaseChanged LeaseObjects::Run(Context& context, const Origin& from, const DeleteLease& command) {
  const NamespaceId id = from.name_space;
  const std::optional<Locks::Hold> hold = Settle(context, id, command.resource);
  Entry* entry = Find(id, command.resource);
  const auto refuse = [&](LeaseResult result) {
    return Refuse(PresentOf(context, id), command.resource, result);
  };
  if (hold.has_value() && !hold->of_kubernetes) {
    return refuse(LeaseResult::kOtherHolder);
  }
  if (entry == nullptr || !entry->Matches(command.expected)) {
    return refuse(entry == nullptr ? LeaseResult::kNotFound : LeaseResult::kOutdated);
  }
  if (hold.has_value() && hold->principal != from.principal && !command.as_admin) {
    return refuse(LeaseResult::kOtherPrincipal);
  }
  if (hold.has_value()) {
    locks_.EndKey(context, id, command.resource);
  }
  Publish(id, LeaseChange::Kind::kDeleted, entry->object);
  if (entry->object.content.transitions > 0) {
    if (deleted_.size() == kDeletedKept) {
      deleted_.pop_front();
    }
    deleted_.push_back({id, command.resource, entry->object.content.transitions});
  }
  LeaseChanged changed{.result = LeaseResult::kDeleted,
                       .token = hold.has_value() ? hold->token : 0,
                       .object = std::move(entry->object)};
  const auto table = tables_.find(namespaces_.At(id).name);
  table->second.entries.erase(command.resource);
  --size_;
  if (table->second.entries.empty()) {
    tables_.erase(table);
  }
  return changed;
}

std::optional<LeaseObject> LeaseObjects::ViewObject(const Look& look,
                                                    const std::string& name) const {
  const std::optional<Locks::Hold> hold = locks_.ViewHold(look, name);
  const Entry* entry = Find(look.name_space, name);
  if (entry == nullptr && !hold.has_value()) {
    return std::nullopt;
  }
  LeaseObject object =
      entry != nullptr
          ? entry->object
          : LeaseObject{namespaces_.At(look.name_space).name, name, UidOf(hold->lease_id),
                        hold->since, changes_.Version(EpochOf(look.name_space)) + 1};
  ShowHold(hold, object);
  return object;
}

LeasesView LeaseObjects::Answer(const Look& look, const ReadLeases& query) const {
  constexpr std::size_t kBytesPerPage = std::size_t{512} << 10U;
  const NamespaceId id = namespaces_.Find(query.name_space);
  LeasesView view{.version = changes_.Version(EpochOf(id))};
  if (!query.name_space.empty() && !query.name.empty()) {
    if (auto object =
            id == 0 ? std::nullopt : ViewObject({look.floors, look.as_of, id}, query.name)) {
      view.version = std::max(view.version, object->version);  // See IsVersionOfLock.
      view.objects.push_back(std::move(*object));
    }
    return view;
  }
  const std::size_t page_size = query.page_size == 0 ? kListPageMax : query.page_size;
  const std::string& first = query.name_space.empty() ? query.after_namespace : query.name_space;
  std::size_t bytes = 0;
  for (auto table = tables_.lower_bound(first);
       table != tables_.end() && (query.name_space.empty() || table->first == first); ++table) {
    const Entries& entries = table->second.entries;
    const std::string_view after = table->first == first ? query.after_name : std::string_view();
    for (auto at = query.name > after ? entries.lower_bound(query.name)
                                      : entries.upper_bound(after);
         at != entries.end() && (query.name.empty() || at->first == query.name); ++at) {
      if (view.objects.size() == page_size || bytes >= kBytesPerPage) {
        view.more = true;
        return view;
      }
      bytes += BytesOf(at->second.object);
      ShowHold(locks_.ViewHold({look.floors, look.as_of, table->second.id}, at->first),
               view.objects.emplace_back(at->second.object));
    }
  }
  return view;
}

LeaseChangesView LeaseObjects::Answer(const Look& look, const ReadLeaseChanges& query) const {
  const NamespaceId id = namespaces_.Find(query.name_space);
  LeaseChangesView view = changes_.Read(query, EpochOf(id));
  if (id != 0 && !query.name.empty() && !view.more && Find(id, query.name) == nullptr) {
    view.lock_without_object = ViewObject({look.floors, look.as_of, id}, query.name);
  }
  return view;
}

void LeaseObjects::Save(Saver& saver) const {
  saver(changes_.last(), size_);
  for (const auto& [name_space, table] : tables_) {
    for (const auto& [name, entry] : table.entries) {
      saver(entry.object, entry.version_before_end);
    }
  }
  saver(deleted_.size());
  for (const Deleted& deleted : deleted_) {
    saver(deleted.id, deleted.name, deleted.transitions);
  }
  locks_.SaveKubernetesHolds(saver);
}

void LeaseObjects::Load(ArchiveReader& reader, Timers& /*timers*/) {
  std::uint64_t last_change = 0;
  std::size_t count = 0;
  reader(last_change, count);
  changes_.Restore(last_change);
  recent_holders_.ForgetAll();
  for (; size_ < count && reader.ok(); ++size_) {
    Entry entry;
    reader(entry.object, entry.version_before_end);
    const LeaseObject& object = entry.object;
    const NamespaceId id = namespaces_.Find(object.name_space);
    if (id == 0 || Find(id, object.name) != nullptr) {
      return reader.Fail();
    }
    Table& table = tables_.try_emplace(object.name_space, Table{id, {}}).first->second;
    table.entries.emplace(object.name, entry);
  }
  reader(count);
  while (deleted_.size() < count && reader.ok()) {
    Deleted& deleted = deleted_.emplace_back();
    reader(deleted.id, deleted.name, deleted.transitions);
  }
  locks_.LoadKubernetesHolds(reader);
}

std::string LeaseObjects::FindInconsistency(const Timers& /*timers*/,
                                            const EpochFloors& floors) const {
  std::size_t count = 0;
  for (const auto& [name_space, table] : tables_) {
    if (namespaces_.Find(name_space) != table.id || table.entries.empty()) {
      return "the Lease objects of " + name_space + " have no namespace, or an empty table";
    }
    count += table.entries.size();
    for (const auto& [name, entry] : table.entries) {
      // At the earliest time no lease is over, so this is the lock as it is stored.
      const auto hold = locks_.ViewHold({floors, Timestamp::min(), table.id}, name);
      if (!entry.object.content.holder.empty() &&
          !(hold.has_value() && hold->of_kubernetes && hold->token == entry.object.token)) {
        return "the Lease object " + name + " names a holder who does not hold its lock";
      }
    }
  }
  return count != size_ || deleted_.size() > kDeletedKept ? "the Lease objects are miscounted" : "";
}

}  // namespace holdfast::core
