// Remembers which runs of a lock's job have succeeded (I14). A period is a key too, which is made
// from its start and its length. The last record of a lock is kept for
// operators after it has expired. Not thread-safe; driven by Machine.
//
// Records are stored under the ID of their namespace, and are forgotten when it closes. Those of a
// domain must outlive that, and must arrive before their namespace opens. Its name is therefore
// *pinned* to one ID, whose namespace may be closed, and every namespace of that name uses the
// records under that ID. However many there are, none is touched when the domain changes hands.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "service/core/locks/locks.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"

namespace holdfast::core {

class Runs final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = RunMessages::kFirstLevel;

  using Pins = absl::btree_map<std::string, NamespaceId, std::less<>>;

  Runs(Namespaces& namespaces, Locks& locks) : namespaces_(namespaces), locks_(locks) {}

  Outcome Run(Context& context, const Origin& from, const CheckRun& command) const;
  Outcome Run(Context& context, const Origin& from, const RecordRun& command);
  RunForgotten Run(Context& context, const Origin& from, const ForgetRun& command);
  RunsView Answer(const Look& look, const ListRuns& query) const;
  std::optional<RunView> ViewLastSuccess(const Look& look, const std::string& resource) const;

  // Returns the number of records of a namespace, including last successes that have expired.
  std::uint64_t Count(NamespaceId id) const;
  bool HasUnexpired(NamespaceId id) const;
  // Returns how many more records the service can store.
  std::uint64_t Room() const;
  // Pins the name of this namespace to its records, unless it is pinned already.
  void Pin(NamespaceId id);
  // Ends a pin, if there is one. Its namespace must be closed, so the records are forgotten.
  void Unpin(std::string_view name);
  const Pins& pins() const { return pins_; }
  // Returns the first records of these namespaces whose numbers are above `after`, in that order.
  // It stops at `count_max` records, or when their texts have reached `bytes_max`.
  std::vector<CopiedRun> Export(const std::vector<NamespaceId>& ids, std::uint64_t after,
                                std::size_t count_max, std::size_t bytes_max, Timestamp now) const;
  // Stores a record of another log under its pinned name. Returns false if there is no room.
  bool Import(Context& context, const CopiedRun& record);

  bool OnTimer(Context& context, const Timer& timer) override;
  // Forgets the records of namespaces that are closed and not pinned.
  void OnBatchEnd(Context& context) override;
  // A record stays true for ever, so those of a backup are kept. The later ones are lost, and their
  // jobs may run again.
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // The namespace, the lock and the key of the run.
  using Key = std::tuple<NamespaceId, std::string, std::string>;
  struct Success {
    std::uint64_t number = 0;  // It is unique within the log, and identifies the timer.
    Slot tenant = kNoSlot;
    Id128 lease_id{};  // With it, a retry is recognized after its lease has ended.
    Token token = 0;
    std::string owner;
    WallTime at{};
    Timestamp forget_at{};

    // Such a record makes no job done, and has neither a tenant nor a timer.
    bool HasExpired() const { return forget_at == Timestamp{}; }
  };
  // The indexes need iterators and keys that stay valid.
  using Successes = std::map<Key, Success>;
  // The namespace, the lock and the number of a record.
  using Position = std::tuple<NamespaceId, std::string_view, std::uint64_t>;

  // Returns the ID under which the records of this namespace are stored.
  NamespaceId StoreOf(NamespaceId id) const;
  bool IsPinned(NamespaceId id) const;
  static Position PositionOf(Successes::const_iterator at);
  static RunView ViewOf(Successes::const_iterator at, Timestamp now);
  // These return null or nothing if there is no such record.
  const Success* FindUnexpired(const Key& key) const;
  std::optional<Successes::iterator> FindLast(NamespaceId id, std::string_view resource) const;

  // Returns nothing if the tenant and the service have room for a record beyond these allowances.
  std::optional<Refused> WhyNoRoom(const Origin& from, std::uint64_t tenant_allowance,
                                   std::uint64_t service_allowance) const;
  // Forgets what a new record of this key replaces.
  void MakeWayFor(Timers& timers, const Key& key);
  void LimitExpired(Timers& timers);
  void Add(Timers& timers, Key key, Success success);
  void Expire(Timers& timers, Success& success);
  Successes::iterator Forget(Timers& timers, Successes::iterator at);

  Namespaces& namespaces_;
  Locks& locks_;
  Successes successes_;
  absl::btree_map<std::uint64_t, Successes::iterator> by_number_;
  absl::btree_map<Position, Successes::iterator> by_lock_;
  absl::btree_map<NamespaceId, absl::btree_set<std::uint64_t>> numbers_by_store_;
  Pins pins_;                               // RunCopies stores them.
  absl::btree_set<std::uint64_t> expired_;  // Their numbers.
  std::uint64_t last_number_ = 0;
  // While Namespaces::closed() has this value, no record is left to forget.
  std::optional<std::uint64_t> swept_at_;
};

}  // namespace holdfast::core
