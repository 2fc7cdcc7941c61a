// The part of the core that implements central pools. It decides each take exactly, which suits
// limits that are too small, too slow or too numerous to be leased to agents. The rules are R1 to
// R15 and D1 to D4 in docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstdint>
#include <string>

#include "service/core/central/central_pools.h"
#include "service/core/central/messages.h"
#include "service/core/central/take_group.h"
#include "service/core/part.h"
#include "service/core/quota/quota.h"

namespace holdfast::core {

class CentralQuota final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = CentralMessages::kFirstLevel;

  // Leased and central pools share one set of names, so each part looks at the pools of the other.
  CentralQuota(Namespaces& namespaces, CentralPools& pools, const Quota& leased)
      : namespaces_(namespaces), pools_(pools), leased_(leased), group_(pools) {}

  CentralPoolSet Run(Context& context, const Origin& from, const SetCentralPool& command);
  PoolDropped Run(Context& context, const Origin& from, const DropCentralPool& command);
  KeyPlansSet Run(Context& context, const Origin& from, const SetKeyPlans& command);
  TokensTaken Run(Context& context, const Origin& from, const TakeTokens& command);
  // These reject a namespace that belongs to a domain, since its next region would not know what
  // has been spent.
  Status Admit(NamespaceId id, const SetCentralPool& command) const;
  Status Admit(NamespaceId id, const TakeTokens& command) const;

  CentralPoolView Answer(const Look& look, const DescribeCentralPool& query) const;
  CentralPoolsView Answer(const Look& look, const ListCentralPools& query) const;
  KeyUsageView Answer(const Look& look, const ListKeyUsage& query) const;

  // Removes full buckets with what the other parts have left of the batch's budget.
  void OnBatchEnd(Context& context) override;

  // A recovery blocks nothing here, because refusing every request would be worse than the excess.
  // The pools continue from the restored buckets, and each can admit up to its capacity again,
  // beside the turns that were reserved since the backup (R8).
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override { pools_.Save(saver); }
  void Load(ArchiveReader& reader, Timers& /*timers*/) override { pools_.Load(reader); }
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // Returns the line's pool, after creating or changing it as its definition says, or else null.
  CentralPool* FindOrDefine(const Context& context, NamespaceId id, const TakeLine& line);

  Namespaces& namespaces_;
  CentralPools& pools_;
  const Quota& leased_;
  TakeGroup group_;
};

}  // namespace holdfast::core
