// Namespaces, their policies, and the usage of their tenants. A tenant is a principal within a
// namespace; every limit is counted there.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/base/bytes.h"
#include "service/core/context.h"
#include "service/core/namespaces/policy.h"
#include "service/core/part.h"
#include "service/core/slab.h"

namespace holdfast::core {

// Under what a namespace of a domain is kept here; the part Domains sets and stores it.
struct Tenure {
  std::uint64_t epoch = 0;  // of the domain; 0: the namespace is local
  Timestamp blocked_until = Timestamp::min();
  Timestamp delayed_until = Timestamp::min();  // the end of its last lock-delay
  bool draining = false;
};

// What a namespace has of the things that the quota parts limit for the whole service. These counts
// are not stored, because the parts derive them while they load a snapshot.
struct QuotaUse {
  std::uint64_t on_demand_pools = 0;
  std::uint64_t central_pools = 0;  // Those that an administrator has defined.
  std::uint64_t keys = 0;
  std::uint64_t previous_keys = 0;
  std::uint64_t plans = 0;
  std::uint64_t unplanned_accounts = 0;  // See core/central/key_account.h.
  std::uint64_t leased_pools = 0;
  std::uint64_t agents = 0;

  bool operator==(const QuotaUse&) const = default;
};

struct Namespace {
  std::string name;
  Policy policy;
  Tenure tenure;
  bool deleted = false;  // unreachable by name; goes when the last thing of it is forgotten
  std::uint64_t holds = 0;
  std::uint64_t waiters = 0;
  std::uint64_t sessions = 0;
  std::uint64_t delays = 0;     // resources whose lock-delay runs
  std::uint64_t others = 0;     // what else must be gone before it is deleted, such as pools
  std::uint64_t leftovers = 0;  // resources, remembered requests, clients, ended sessions
  QuotaUse quota_use{};

  // Returns whether `count` is more than the namespace may have of a service-wide limit. A share of
  // 100% leaves the decision to that limit.
  bool ExceedsShare(std::uint64_t count, std::uint64_t service_max) const {
    return policy.quota_share_percent < 100 &&
           count * 100 > service_max * policy.quota_share_percent;
  }
};

struct Tenant {
  std::string principal;
  NamespaceId name_space = 0;
  std::uint64_t holds = 0;
  std::uint64_t waiters = 0;
  std::uint64_t sessions = 0;
  std::uint64_t runs = 0;
  std::uint64_t request_bytes = 0;
  std::uint64_t references = 0;  // of everything that names this tenant
};

class Namespaces final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = NamespaceMessages::kFirstLevel;

  // "default" exists from the start.
  Namespaces();

  // 0 if there is none of that name.
  NamespaceId Find(std::string_view name) const;
  bool Exists(NamespaceId id) const { return table_.contains(id); }
  Namespace& At(NamespaceId id) { return *Entry(id); }
  const Namespace& At(NamespaceId id) const { return *Entry(id); }
  NamespaceChanged Run(Context& context, const Origin& from, const ChangeNamespace& command);
  // Refuses an invalid policy, and a deletion that would cut a lock-delay short.
  Status Admit(NamespaceId id, const ChangeNamespace& command) const;
  Status Admit(NamespaceId id, const SetAlias& command) const;
  NamespaceView Answer(const Look& look, const GetNamespace& query) const;
  NamespacesView Answer(const Look& look, const ListNamespaces& query) const;

  // For the part Domains. Open knows no limit, since the domains have theirs.
  using Aliases = absl::btree_map<std::string, std::string, std::less<>>;
  void Open(const std::string& name, const Policy& policy, const Tenure& tenure);
  // Its name is free at once, whatever is left in it.
  void Close(NamespaceId id);
  // Counts the calls of Close since this object was created. It is not a part of the state.
  std::uint64_t closed() const { return closed_; }
  void SetPolicy(NamespaceId id, const Policy& policy);
  // Counts the calls of SetPolicy that changed something. It is not a part of the state either.
  std::uint64_t policy_changes() const { return policy_changes_; }
  bool IsEmpty(NamespaceId id, Timestamp now) const;
  // Whether a command may close it: it is empty, and has no lock-delay.
  bool MayClose(const Context& context, NamespaceId id) const;
  std::vector<NamespaceId> OfDomain(std::string_view domain) const;
  Aliases& aliases() { return aliases_; }
  const Aliases& aliases() const { return aliases_; }
  // A namespace that gets such a name grants nothing until then: its last holders are elsewhere.
  using FormerAliases = absl::btree_map<std::string, Timestamp, std::less<>>;
  FormerAliases& former_aliases() { return former_aliases_; }
  void SaveTenures(Saver& saver) const;
  void LoadTenures(ArchiveReader& reader);

  // Leftovers of a deleted namespace keep its entry alive.
  void Keep(NamespaceId id, std::uint32_t count = 1) { At(id).leftovers += count; }
  void Drop(NamespaceId id);

  const absl::btree_map<std::string, NamespaceId, std::less<>>& by_name() const { return by_name_; }

  void AddPromises(Promises& promises) const override;
  // Namespaces and policies stay as they were. Changes made since have to be made again.
  void OnRecovery(Context& /*context*/) override {}

  // Finds or makes; kNoSlot when the table of tenants is full.
  Slot TenantOf(NamespaceId id, std::string_view principal);
  // Returns kNoSlot if the tenant does not exist.
  Slot FindTenant(NamespaceId id, std::string_view principal) const;
  Tenant& TenantAt(Slot slot) { return tenants_[slot]; }
  const Tenant& TenantAt(Slot slot) const { return tenants_[slot]; }
  // Returns a copy of the principal of every tenant, by its slot.
  using Principals = absl::flat_hash_map<Slot, std::string>;
  Principals principals() const;
  // Everything that names a tenant holds one reference; a tenant without any is forgotten.
  void Reference(Slot tenant, std::uint32_t count = 1) { tenants_[tenant].references += count; }
  void Unreference(Slot tenant);
  void ForgetIfIdle(Slot tenant);

  void Save(Saver& saver) const override;
  // Tenants and counts are rebuilt by the parts that refer to them.
  void Load(ArchiveReader& reader, Timers& timers) override;
  // What the others count here is checked by them.
  std::string FindInconsistency(const Timers& /*timers*/,
                                const EpochFloors& /*floors*/) const override {
    return {};
  }

 private:
  using TenantKey = std::pair<NamespaceId, std::string>;

  // Refuses to close the namespace of this name, if there is one, while a lock-delay runs in it.
  Status AdmitClosing(const std::string& name) const;
  NamespaceChanged Create(const ChangeNamespace& command, const Policy& initial);
  NamespaceChanged Delete(const Context& context, NamespaceId id);
  void Erase(NamespaceId id);
  Namespace* Entry(NamespaceId id) const {
    if (id != recent_.id) {
      recent_ = Recent{id, table_.find(id)->second.get()};
    }
    return recent_.entry;
  }

  absl::btree_map<NamespaceId, std::unique_ptr<Namespace>> table_;
  // The entry that was asked for last: almost always the next one too.
  struct Recent {
    NamespaceId id = 0;
    Namespace* entry = nullptr;
  };
  mutable Recent recent_;
  absl::btree_map<std::string, NamespaceId, std::less<>> by_name_;
  NamespaceId last_id_ = 0;
  std::uint64_t closed_ = 0;
  std::uint64_t policy_changes_ = 0;
  Aliases aliases_;  // names that are taken, and what they stand for
  FormerAliases former_aliases_;
  Slab<Tenant> tenants_;
  absl::flat_hash_map<TenantKey, Slot> tenant_by_key_;
  // The tenant that was asked for last: most batches come from few.
  NamespaceId recent_namespace_ = 0;
  Slot recent_tenant_ = kNoSlot;
};

}  // namespace holdfast::core
