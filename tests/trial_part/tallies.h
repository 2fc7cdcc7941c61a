// The state of the trial part: named counters that are forgotten kMemory after their last change.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "service/core/part.h"
#include "tests/trial_part/messages.h"

namespace holdfast::core {

class Tallies final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = TallyMessages::kFirstLevel;
  static constexpr Duration kMemory = Seconds(1);

  Counted Run(Context& context, const Origin& from, const CountUp& command);
  Done Run(Context& context, const Origin& from, const DropTally& command);
  TallyView Answer(const Look& look, const ReadTally& query) const;

  // A tally makes no promise to any client, so a stale one does no harm after a recovery.
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}
  bool OnTimer(Context& context, const Timer& timer) override;
  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  static constexpr auto kForget = PartKind<TimerKind>(TallyMessages::kPart, 0);
  struct Tally {
    std::uint64_t number = 0;
    std::uint64_t sum = 0;
    Timestamp forget_at{};
  };
  using Key = std::pair<NamespaceId, std::string>;

  std::map<Key, Tally> tallies_;
  std::uint64_t last_number_ = 0;
};

}  // namespace holdfast::core
