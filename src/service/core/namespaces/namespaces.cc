#include "service/core/namespaces/namespaces.h"

#include <algorithm>

#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

bool IsInUse(const Namespace& entry) {
  return entry.holds > 0 || entry.waiters > 0 || entry.sessions > 0 || entry.others > 0;
}

Policy InitialPolicy(const Context& context) {
  return context.Follows(OldRule::kNamespaceHasWholeShare)
             ? Policy{}
             : Policy{.quota_share_percent = kNewQuotaSharePercent};
}

}  // namespace

Namespaces::Namespaces() {
  ChangeNamespace command;
  command.name = "default";
  Create(command, Policy{});
}

NamespaceId Namespaces::Find(std::string_view name) const {
  if (recent_.entry != nullptr && !recent_.entry->deleted && recent_.entry->name == name) {
    return recent_.id;
  }
  const auto found = by_name_.find(name);
  return found == by_name_.end() ? 0 : found->second;
}

Status Namespaces::Admit(NamespaceId /*id*/, const ChangeNamespace& command) const {
  const NamespaceId id = Find(command.name);
  Status valid = ValidatePolicy(Patched(id == 0 ? Policy{} : At(id).policy, command.patch));
  return valid.ok() && command.verb == NamespaceVerb::kDelete ? AdmitClosing(command.name) : valid;
}

Status Namespaces::Admit(NamespaceId /*id*/, const SetAlias& command) const {
  return command.target.empty() ? Status() : AdmitClosing(command.name);
}

// The command would only respond that the namespace is not empty. A client retries UNAVAILABLE, and
// so waits for a short delay by itself.
Status Namespaces::AdmitClosing(const std::string& name) const {
  const NamespaceId id = Find(name);
  if (id == 0 || At(id).delays == 0 || Planted(Bug::kDeleteEndsLockDelay)) {
    return {};
  }
  if (IsInUse(At(id))) {
    return {};  // The command itself responds that the namespace is not empty.
  }
  return Error{ErrorCode::kUnavailable,
               "a lock-delay is still running in namespace " + name + "; nothing was done",
               "namespace",
               {}};
}

NamespaceChanged Namespaces::Run(Context& context, const Origin& /*from*/,
                                 const ChangeNamespace& command) {
  const NamespaceId id = Find(command.name);
  if (command.verb != NamespaceVerb::kDelete && !DomainOf(command.name).empty()) {
    // Its policy comes from the global tier. The command is logged before the tier is written, so
    // that the audit log names who asked; it changes nothing here.
    if (command.verb == NamespaceVerb::kCreate) {
      return NamespaceChanged{id == 0 ? NamespaceResult::kOk : NamespaceResult::kExists, {}};
    }
    return NamespaceChanged{id == 0 ? NamespaceResult::kNotFound : NamespaceResult::kOk, {}};
  }
  switch (command.verb) {
    case NamespaceVerb::kCreate:
      return id != 0 ? NamespaceChanged{NamespaceResult::kExists, At(id).policy}
                     : Create(command, InitialPolicy(context));
    case NamespaceVerb::kSet: {
      if (id == 0) {
        return NamespaceChanged{NamespaceResult::kNotFound, {}};
      }
      Namespace& entry = At(id);
      const Policy patched = Patched(entry.policy, command.patch);
      if (!ValidatePolicy(patched).ok()) {
        return NamespaceChanged{NamespaceResult::kLimit,
                                entry.policy};  // another change came in between
      }
      SetPolicy(id, patched);
      return NamespaceChanged{NamespaceResult::kOk, entry.policy};
    }
    case NamespaceVerb::kDelete:
      return id == 0 ? NamespaceChanged{NamespaceResult::kNotFound, {}} : Delete(context, id);
  }
  return {};
}

NamespaceChanged Namespaces::Create(const ChangeNamespace& command, const Policy& initial) {
  if (aliases_.contains(command.name)) {
    return NamespaceChanged{NamespaceResult::kExists, {}};
  }
  const Policy policy = Patched(initial, command.patch);
  if (table_.size() >= kNamespacesMax || !ValidatePolicy(policy).ok()) {
    return NamespaceChanged{NamespaceResult::kLimit, {}};
  }
  Open(command.name, policy, {});
  return NamespaceChanged{NamespaceResult::kOk, policy};
}

void Namespaces::SetPolicy(NamespaceId id, const Policy& policy) {
  policy_changes_ += At(id).policy == policy ? 0 : 1;
  At(id).policy = policy;
}

void Namespaces::Open(const std::string& name, const Policy& policy, const Tenure& tenure) {
  const NamespaceId id = ++last_id_;
  by_name_.emplace(name, id);
  table_.emplace(id, std::make_unique<Namespace>(Namespace{name, policy, tenure}));
  if (const auto former = former_aliases_.extract(name); !former.empty()) {
    At(id).tenure.blocked_until = former.mapped();
  }
}

// A block stands for holds that another region has promised.
bool Namespaces::IsEmpty(NamespaceId id, Timestamp now) const {
  const Namespace& entry = At(id);
  return !IsInUse(entry) && entry.tenure.blocked_until < now;
}

bool Namespaces::MayClose(const Context& context, NamespaceId id) const {
  const bool delayed = At(id).delays > 0 && !context.Follows(OldRule::kDeleteIgnoresLockDelay) &&
                       !Planted(Bug::kDeleteEndsLockDelay);
  return IsEmpty(id, context.now) && !delayed;
}

NamespaceChanged Namespaces::Delete(const Context& context, NamespaceId id) {
  const Policy policy = At(id).policy;
  if (!MayClose(context, id) || At(id).name == "default") {
    return NamespaceChanged{NamespaceResult::kNotEmpty, policy};
  }
  Close(id);
  return NamespaceChanged{NamespaceResult::kOk, policy};
}

void Namespaces::Close(NamespaceId id) {
  Namespace& entry = At(id);
  by_name_.erase(entry.name);
  entry.deleted = true;
  ++closed_;
  if (entry.leftovers == 0) {
    Erase(id);
  }
}

std::vector<NamespaceId> Namespaces::OfDomain(std::string_view domain) const {
  const std::string prefix = std::string(domain) + '.';
  std::vector<NamespaceId> ids;
  for (auto at = by_name_.lower_bound(prefix);
       at != by_name_.end() && at->first.starts_with(prefix); ++at) {
    ids.push_back(at->second);
  }
  return ids;
}

void Namespaces::Erase(NamespaceId id) {
  recent_ = Recent{};
  table_.erase(id);
}

void Namespaces::Drop(NamespaceId id) {
  Namespace& entry = At(id);
  --entry.leftovers;
  if (entry.deleted && entry.leftovers == 0) {
    Erase(id);
  }
}

NamespaceView Namespaces::Answer(const Look& /*look*/, const GetNamespace& query) const {
  const NamespaceId id = Find(query.name);
  if (id == 0) {
    return NamespaceView{NamespaceResult::kNotFound, query.name, {}};
  }
  return NamespaceView{NamespaceResult::kOk, query.name, At(id).policy};
}

NamespacesView Namespaces::Answer(const Look& /*look*/, const ListNamespaces& /*query*/) const {
  NamespacesView view;
  for (const auto& [name, id] : by_name_) {
    view.namespaces.push_back(NamespaceView{NamespaceResult::kOk, name, At(id).policy});
  }
  return view;
}

void Namespaces::AddPromises(Promises& promises) const {
  for (const auto& [name, id] : by_name_) {
    if (const Policy& policy = At(id).policy; DomainOf(name).empty()) {
      promises.AddNamespace(id, name, policy);
    }
  }
  if (aliases_.contains("default")) {
    // Removing this alias opens the namespace with the default policy, and no operator is involved.
    promises.AddUnlisted(Policy{}.ttl_max + Policy{}.lock_delay);
  }
}

Slot Namespaces::FindTenant(NamespaceId id, std::string_view principal) const {
  if (recent_tenant_ != kNoSlot && recent_namespace_ == id &&
      tenants_[recent_tenant_].principal == principal) {
    return recent_tenant_;
  }
  const auto found = tenant_by_key_.find(TenantKey{id, std::string(principal)});
  return found == tenant_by_key_.end() ? kNoSlot : found->second;
}

Slot Namespaces::TenantOf(NamespaceId id, std::string_view principal) {
  Slot slot = FindTenant(id, principal);
  if (slot == kNoSlot) {
    if (tenant_by_key_.size() >= kTenantsMax) {
      return kNoSlot;
    }
    slot = tenants_.Add();
    tenants_[slot].principal = std::string(principal);
    tenants_[slot].name_space = id;
    tenant_by_key_.emplace(TenantKey{id, std::string(principal)}, slot);
  }
  recent_namespace_ = id;
  recent_tenant_ = slot;
  return slot;
}

Namespaces::Principals Namespaces::principals() const {
  Principals principals;
  for (Slot slot = kNoSlot + 1; tenants_.IsValid(slot); ++slot) {
    principals.emplace(slot, tenants_[slot].principal);
  }
  return principals;
}

void Namespaces::Unreference(Slot tenant) {
  --tenants_[tenant].references;
  ForgetIfIdle(tenant);
}

void Namespaces::ForgetIfIdle(Slot tenant) {
  if (tenants_[tenant].references > 0) {
    return;
  }
  tenant_by_key_.erase(TenantKey{tenants_[tenant].name_space, tenants_[tenant].principal});
  tenants_.Free(tenant);
  if (recent_tenant_ == tenant) {
    recent_tenant_ = kNoSlot;
  }
}

void Namespaces::Save(Saver& saver) const {
  saver(last_id_, static_cast<std::uint64_t>(table_.size()));
  for (const auto& [id, entry] : table_) {
    saver(id, entry->name, entry->deleted, entry->policy);
  }
}

void Namespaces::Load(ArchiveReader& reader, Timers& /*timers*/) {
  recent_ = Recent{};
  table_.clear();
  by_name_.clear();
  std::uint64_t count = 0;
  reader(last_id_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    NamespaceId id = 0;
    Namespace entry;
    reader(id, entry.name, entry.deleted, entry.policy);
    if (!ValidatePolicy(entry.policy).ok()) {
      reader.Fail();
      return;
    }
    if (!entry.deleted) {
      by_name_.emplace(entry.name, id);
    }
    table_.emplace(id, std::make_unique<Namespace>(std::move(entry)));
  }
}

void Namespaces::SaveTenures(Saver& saver) const {
  for (const auto& [id, entry] : table_) {
    if (const Tenure& tenure = entry->tenure;
        tenure.epoch != 0 || tenure.blocked_until != Timestamp::min()) {
      saver(id, tenure.epoch, tenure.blocked_until, tenure.delayed_until, tenure.draining);
    }
  }
  saver(NamespaceId{0}, static_cast<std::uint64_t>(aliases_.size()));
  for (const auto& [name, target] : aliases_) {
    saver(name, target);
  }
  saver(static_cast<std::uint64_t>(former_aliases_.size()));
  for (const auto& [name, until] : former_aliases_) {
    saver(name, until);
  }
}

void Namespaces::LoadTenures(ArchiveReader& reader) {
  NamespaceId id = 0;
  for (reader(id); id != 0 && reader.ok(); reader(id)) {
    if (!Exists(id)) {
      return reader.Fail();
    }
    Tenure& tenure = At(id).tenure;
    reader(tenure.epoch, tenure.blocked_until, tenure.delayed_until, tenure.draining);
  }
  std::uint64_t count = 0;
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::string name;
    reader(name);
    reader(aliases_[name]);
  }
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::string name;
    reader(name);
    reader(former_aliases_[name]);
  }
}

}  // namespace holdfast::core
