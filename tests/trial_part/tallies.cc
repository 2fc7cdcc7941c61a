// Implements the commands, the query, the timer and the snapshot section of the tallies part.

#include "tests/trial_part/tallies.h"

#include <algorithm>

#include "service/core/checks.h"

namespace holdfast::core {

Status Check(const CountUp& command) {
  return First({ValidateResource(command.tally), CheckRange(command.by, 1, 100, "by")});
}

Status Check(const DropTally& command) {
  return ValidateResource(command.tally);
}

Status Check(const ReadTally& query) {
  return ValidateResource(query.tally);
}

Counted Tallies::Run(Context& context, const Origin& from, const CountUp& command) {
  Tally& tally = tallies_[Key(from.name_space, command.tally)];
  if (tally.number == 0) {
    tally.number = ++last_number_;
  } else {
    context.timers.Cancel(tally.forget_at, kForget, tally.number);
  }
  tally.sum += command.by;
  tally.forget_at = context.now + kMemory;
  context.timers.Set(Timer{tally.forget_at, kForget, tally.number, kNoSlot});
  return Counted{tally.sum};
}

Done Tallies::Run(Context& context, const Origin& from, const DropTally& command) {
  if (const auto found = tallies_.find(Key(from.name_space, command.tally));
      found != tallies_.end()) {
    context.timers.Cancel(found->second.forget_at, kForget, found->second.number);
    tallies_.erase(found);
  }
  return {};
}

TallyView Tallies::Answer(const Look& look, const ReadTally& query) const {
  const auto found = tallies_.find(Key(look.name_space, query.tally));
  return TallyView{found == tallies_.end() ? 0 : found->second.sum};
}

bool Tallies::OnTimer(Context& context, const Timer& timer) {
  if (timer.kind != kForget) {
    return false;
  }
  const auto due = std::find_if(tallies_.begin(), tallies_.end(),
                                [&](const auto& entry) { return entry.second.number == timer.id; });
  Event event;
  event.kind = TallyMessages::kForgotten;
  event.resource = due->first.second;
  context.out.events.push_back(std::move(event));
  tallies_.erase(due);
  return true;
}

void Tallies::Save(Saver& saver) const {
  saver(last_number_, static_cast<std::uint64_t>(tallies_.size()));
  for (const auto& [key, tally] : tallies_) {
    saver(key.first, key.second, tally.number, tally.sum, tally.forget_at);
  }
}

void Tallies::Load(ArchiveReader& reader, Timers& timers) {
  std::uint64_t count = 0;
  reader(last_number_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    Key key;
    Tally tally;
    reader(key.first, key.second, tally.number, tally.sum, tally.forget_at);
    timers.Set(Timer{tally.forget_at, kForget, tally.number, kNoSlot});
    tallies_.emplace(std::move(key), tally);
  }
}

std::string Tallies::FindInconsistency(const Timers& timers, const EpochFloors& /*floors*/) const {
  const bool timed = std::all_of(tallies_.begin(), tallies_.end(), [&](const auto& entry) {
    return timers.Has(entry.second.forget_at, kForget, entry.second.number);
  });
  return timed ? "" : "a tally without a timer";
}

}  // namespace holdfast::core
