// The table of central pools, with the bookkeeping that spans them: how many keys have state, and
// which pool is swept next. Keys are added, moved and removed only through this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "service/core/central/central_pool.h"
#include "service/core/central/forgotten_keys.h"
#include "service/core/central/messages.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/old_rules.h"

namespace holdfast::core {

constexpr bool StoresPeriodsSince(std::uint32_t level) {
  return level >= kBilledMarkLevel;
}

class CentralPools {
 public:
  // The name refers to that of the pool.
  using ByName =
      absl::btree_map<std::pair<NamespaceId, std::string_view>, std::unique_ptr<CentralPool>>;

  explicit CentralPools(Namespaces& namespaces) : namespaces_(namespaces) {}
  // Call this before any other method. The level must outlive this object.
  void FollowFeatureLevel(const std::uint32_t* level) { feature_level_ = level; }
  bool Follows(OldRule rule) const { return FollowsOldRule(rule, *feature_level_); }
  // Call this when OldRule::kPoolsKeepWindows ends.
  void StartLedgers(Timestamp now, WallTime wall);

  // Returns the second at which existing pools got their ledgers, or 0 if none did. Until then,
  // usage could be billed only from a key's previous window.
  //
  // Only a state of kBilledMarkLevel stores this. Below it the value is not replicated, and must
  // affect no outcome: a node that has loaded such a snapshot has only an estimate.
  std::int64_t periods_since() const { return periods_since_; }
  void set_periods_since(std::int64_t second) { periods_since_ = second; }
  // Call this after loading a state that lacks periods_since(), with the times of that state.
  void EstimatePeriodsSince(Timestamp now, WallTime wall);

  const ByName& by_name() const { return pools_; }
  // Returns the number of buckets that have state, in all pools.
  std::uint64_t keys() const { return total_.keys; }
  std::uint64_t plans() const { return total_.plans; }
  // Returns whether there is room for another pool of this kind.
  bool HasRoom(bool on_demand) const;
  // These return whether the share of a namespace allows another pool, or more keys (R14).
  bool HasShareForPool(NamespaceId id, bool on_demand) const;
  bool HasShareForKeys(NamespaceId id, std::uint64_t added) const;
  // Returns whether the service and the namespace have room for another account without a plan.
  bool HasRoomForAccount(NamespaceId id) const;

  // Returns null if there is no such pool.
  CentralPool* Find(NamespaceId id, std::string_view name) const;
  CentralPool& Create(NamespaceId id, const std::string& name, const LimitSpec& spec,
                      bool on_demand, Timestamp now);
  // Changes the definition. The buckets keep what they have spent, except after a downgrade (R3).
  void Change(CentralPool& pool, const LimitSpec& spec, bool on_demand, Timestamp now);
  void SetStoreKeys(CentralPool& pool, bool store_keys);
  void Erase(CentralPool& pool);

  // Moves the pool to the time of a request. If a new window has begun, its counts start again.
  void Advance(CentralPool& pool, Timestamp now, WallTime wall);
  // Advances the pool's meter and history, or copies of them, and returns what this does to the
  // counts. The pool must not have a ledger.
  WindowHistory::Shift AdvanceMeter(const CentralPool& pool, LimitMeter& meter,
                                    WindowHistory& history, Timestamp now, WallTime wall) const;

  // Call Advance() before the next four methods.
  //
  // Stores the state of a key that has no plan, or removes the key if nothing is left of it.
  void SetBucket(CentralPool& pool, const KeyDigest& digest, std::string_view key,
                 const BucketState& state, Timestamp now);
  // Sets, changes or removes a plan, which must fit the pool. The key keeps its counts (R10).
  void SetPlan(CentralPool& pool, const std::string& key, const std::optional<KeyPlan>& plan,
               Timestamp now, WallTime wall);
  // Stores the count of a key that is counted in its account, which this may remove.
  void SetCount(CentralPool& pool, const KeyDigest& digest, KeyAccount& account, MilliTokens used,
                Timestamp now);
  // Carries out a refund that names one of the key's closed periods (R15).
  void Credit(CentralPool& pool, const TakeLine& refund, Timestamp now);
  void EvictAnyBucket(CentralPool& pool);

  // Removes full buckets and empty on-demand pools. It visits at most `keys_max` keys, and returns
  // how many it has visited.
  std::size_t Sweep(Timestamp now, std::size_t keys_max);
  // Frees the memory of at most `keys_max` keys that were forgotten all at once. This does not
  // change the replicated state.
  void FreeForgottenKeys(std::size_t keys_max) { forgotten_.FreeSome(keys_max); }

  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader);
  std::string FindInconsistency() const;

 private:
  // Updates a count of the service and of the pool's namespace, after the pool's own part of it has
  // changed from `before` to `after`.
  void Recount(const CentralPool& pool, std::uint64_t QuotaUse::*count, std::size_t before,
               std::size_t after);
  // Updates all counts of keys and plans in the same way.
  void Recount(const CentralPool& pool, const QuotaUse& before, const QuotaUse& after);
  // Runs `change`, which may add or remove anything in the pool, and then updates the counts and
  // the schedule.
  template <typename Function>
  void Update(CentralPool& pool, Timestamp now, const Function& change);
  void StartLedgerIfNeeded(CentralPool& pool, Timestamp now);
  bool HasRoomForPreviousKeys(NamespaceId id, std::uint64_t added) const;
  void ClosePeriod(CentralPool& pool, Timestamp now);
  void ForgetOldestPeriod(CentralPool& pool);
  void SetPlanOfMeter(CentralPool& pool, const std::string& key, const std::optional<KeyPlan>& plan,
                      Timestamp now, WallTime wall);
  CentralPool& Insert(std::unique_ptr<CentralPool> pool);
  bool KeepsPreviousWindow(const CentralPool& pool) const;
  void ForgetBuckets(CentralPool& pool);
  void ForgetPrevious(CentralPool& pool);
  void MoveBucketsToPrevious(CentralPool& pool);
  void EndIdleWindow(CentralPool& pool);
  // Returns when the pool may next have something to remove.
  static std::optional<Timestamp> NextSweepTime(const CentralPool& pool, Timestamp now);
  void ScheduleSweep(CentralPool& pool, std::optional<Timestamp> at);
  std::size_t SweepBuckets(CentralPool& pool, Timestamp now, std::size_t keys_max);
  std::size_t SweepLedger(CentralPool& pool, Timestamp now, std::size_t keys_max);
  std::size_t SweepPool(CentralPool& pool, Timestamp now, std::size_t keys_max);

  Namespaces& namespaces_;
  const std::uint32_t* feature_level_ = nullptr;
  ByName pools_;
  absl::btree_map<std::pair<Timestamp, std::uint64_t>, CentralPool*> by_sweep_time_;
  std::uint64_t last_number_ = 0;
  std::int64_t periods_since_ = 0;
  QuotaUse total_;  // Of all namespaces, without what belongs to leased pools.
  ForgottenKeys forgotten_;
};

}  // namespace holdfast::core
