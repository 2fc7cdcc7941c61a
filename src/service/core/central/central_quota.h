// The part of the core that implements central pools. It decides each take exactly, which suits
// limits that are too small, too slow or too numerous to be leased to agents. The rules are C1 to
// C8 and D1 to D4 in docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "service/core/central/central_pools.h"
#include "service/core/central/messages.h"
#include "service/core/part.h"
#include "service/core/quota/quota.h"

namespace holdfast::core {

class CentralQuota final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = CentralMessages::kFirstLevel;

  // Leased and central pools share one set of names, so each part looks at the pools of the other.
  CentralQuota(Namespaces& namespaces, CentralPools& pools, const Quota& leased)
      : namespaces_(namespaces), pools_(pools), leased_(leased) {}

  CentralPoolSet Run(Context& context, const Origin& from, const SetCentralPool& command);
  PoolDropped Run(Context& context, const Origin& from, const DropCentralPool& command);
  TokensTaken Run(Context& context, const Origin& from, const TakeTokens& command);
  // These reject a namespace that belongs to a domain, since its next region would not know what
  // has been spent.
  Status Admit(NamespaceId id, const SetCentralPool& command) const;
  Status Admit(NamespaceId id, const TakeTokens& command) const;

  CentralPoolView Answer(const Look& look, const DescribeCentralPool& query) const;
  CentralPoolsView Answer(const Look& look, const ListCentralPools& query) const;

  // Removes full buckets with what the other parts have left of the batch's budget.
  void OnBatchEnd(Context& context) override;

  // A take promises nothing for the future, so a recovery blocks nothing here. The pools continue
  // from the restored buckets, and each can admit up to its capacity again (C8).
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override { pools_.Save(saver); }
  void Load(ArchiveReader& reader, Timers& /*timers*/) override { pools_.Load(reader); }
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // One bucket that a group names, with the sum of its lines.
  struct GroupBucket {
    CentralPool* pool = nullptr;  // It is null if there is no such pool.
    KeyDigest key;
    bool has_key = false;
    BucketChange change;
    FineTokens full_at = 0;  // The state before the group.
    bool is_new = false;     // The group gives it state, which it did not have.
    LimitMeter::Decision decision;
  };

  // Returns the line's pool, after creating or changing it as its definition says, or else null.
  CentralPool* FindOrDefine(const Context& context, NamespaceId id, const TakeLine& line);
  void CollectBuckets(const Context& context, NamespaceId id, WallTime stamp,
                      std::span<const TakeLine> lines);
  // Decides every bucket of the group, and returns whether the group is admitted.
  bool DecideBuckets();
  bool HasRoomForKey(const GroupBucket& bucket) const;
  void RunGroup(const Context& context, NamespaceId id, WallTime stamp,
                std::span<const TakeLine> lines, std::vector<TakeResult>& results);

  Namespaces& namespaces_;
  CentralPools& pools_;
  const Quota& leased_;
  // These describe the group that is being decided. They are members only to reuse their memory.
  std::vector<GroupBucket> group_;
  std::vector<std::size_t> bucket_of_line_;
};

}  // namespace holdfast::core
