// Remembers which runs of a lock's job have succeeded (I14). A period is a key too, which is made
// from its start and its length. The last record of a lock is kept for
// operators after it has expired. Not thread-safe; driven by Machine.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "service/core/locks/locks.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"

namespace holdfast::core {

class Runs final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = RunMessages::kFirstLevel;

  Runs(Namespaces& namespaces, Locks& locks) : namespaces_(namespaces), locks_(locks) {}

  Outcome Run(Context& context, const Origin& from, const CheckRun& command) const;
  Outcome Run(Context& context, const Origin& from, const RecordRun& command);
  RunForgotten Run(Context& context, const Origin& from, const ForgetRun& command);
  RunsView Answer(const Look& look, const ListRuns& query) const;
  std::optional<RunView> ViewLastSuccess(const Look& look, const std::string& resource) const;

  bool OnTimer(Context& context, const Timer& timer) override;
  // Forgets the records of namespaces that were deleted, or that have left with their domain.
  void OnBatchEnd(Context& context) override;
  // A record stays true for ever, so those of a backup are kept, unless their domain ends. The
  // later ones are lost, and their jobs may run again.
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

  static Position PositionOf(Successes::const_iterator at);
  static RunView ViewOf(Successes::const_iterator at, Timestamp now);
  // These return null or nothing if there is no such record.
  const Success* FindUnexpired(const Key& key) const;
  std::optional<Successes::iterator> FindLast(NamespaceId id, std::string_view resource) const;

  // Returns nothing if the tenant and the service have room for a record beyond these allowances.
  std::optional<Refused> WhyNoRoom(const Origin& from, std::uint64_t tenant_allowance,
                                   std::uint64_t service_allowance) const;
  void Add(Timers& timers, Key key, Success success);
  void Expire(Timers& timers, Success& success);
  Successes::iterator Forget(Timers& timers, Successes::iterator at);

  Namespaces& namespaces_;
  Locks& locks_;
  Successes successes_;
  absl::btree_map<std::uint64_t, Successes::iterator> by_number_;
  absl::btree_map<Position, Successes::iterator> by_lock_;
  absl::btree_set<std::uint64_t> expired_;  // Their numbers.
  std::uint64_t last_number_ = 0;
  // While Namespaces::closed() has this value, no deleted namespace has a record.
  std::optional<std::uint64_t> swept_at_;
};

}  // namespace holdfast::core
