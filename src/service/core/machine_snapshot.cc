// Snapshot and digest of the whole state: a header, then the section of each part, in the order in
// which they refer to each other. A part has one from its first feature level on, so a snapshot of
// a lower level ends before it. Format: docs/internals/formats/state.md.
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/parts.h"

namespace holdfast::core {
namespace {

constexpr std::uint32_t kStateFormat = 1;
// The same, followed by the section of a recovery that is in progress.
constexpr std::uint32_t kStateFormatWithRecovery = 2;

}  // namespace

void Machine::Save(const Saver::Sink& sink) const {
  Saver saver(sink);
  Write(saver);
}

StateImage Machine::Image() const {
  return {feature_level_, [this](Saver& saver) { Write(saver); }};
}

StateImage Machine::Capture() const {
  auto sections = std::make_shared<std::vector<Saver::Section>>();
  const Saver::Sink keep = [&sections](std::string_view piece) {
    sections->emplace_back([bytes = std::string(piece)](Saver& out) { out.AddEncoded(bytes); });
  };
  Saver saver(keep, sections.get());
  Write(saver);
  return {feature_level_, [sections](Saver& out) {
            for (const Saver::Section& section : *sections) {
              section(out);
            }
            out.Flush();
          }};
}

void Machine::Write(Saver& saver) const {
  const bool recovering = parts().recovery.IsInProgress(now_);
  saver(recovering ? kStateFormatWithRecovery : kStateFormat, feature_level_, now_, wall_, index_,
        epoch_, trace_, floors_.starts());
  Parts::ForEach(parts(), feature_level_, [&](const Part& part) { part.Save(saver); });
  if (feature_level_ >= kStrictRulesLevel) {
    parts().quota.SaveOwners(saver);
  }
  if (feature_level_ >= kFallingWallLevel) {
    saver(last_wall_);
  }
  if (StoresFileRevocations(feature_level_)) {
    parts().identities.SaveFileRevocations(saver);
  }
  if (recovering) {
    parts().recovery.Save(saver);
  }
  saver.Flush();
}

Result<std::unique_ptr<Machine>> Machine::Load(std::string_view bytes) {
  ByteReader in(bytes);
  return Load(in, {});
}

Result<std::unique_ptr<Machine>> Machine::Load(ByteReader& in, BlockSharer sharer) {
  ArchiveReader reader(in);
  auto machine = std::make_unique<Machine>(1, std::move(sharer));
  std::uint32_t format = 0;
  std::vector<EpochFloors::Start> starts;
  reader(format, machine->feature_level_);
  if (in.ok() && (format < kStateFormat || format > kStateFormatWithRecovery ||
                  machine->feature_level_ > kFeatureLevelMax)) {
    return Error{ErrorCode::kUnsupported,
                 "the snapshot has format " + std::to_string(format) + " and feature level " +
                     std::to_string(machine->feature_level_) +
                     ", but this build supports only up to 2 and " +
                     std::to_string(kFeatureLevelMax),
                 {},
                 {}};
  }
  reader(machine->now_, machine->wall_, machine->index_, machine->epoch_, machine->trace_, starts);
  machine->floors_.Restore(std::move(starts));
  Parts::ForEach(machine->parts(), machine->feature_level_,
                 [&](Part& part) { part.Load(reader, *machine->timers_); });
  if (machine->feature_level_ >= kStrictRulesLevel) {
    machine->parts().quota.LoadOwners(reader);
  }
  machine->last_wall_ = machine->wall_;
  if (machine->feature_level_ >= kFallingWallLevel) {
    reader(machine->last_wall_);
  }
  if (StoresFileRevocations(machine->feature_level_)) {
    machine->parts().identities.LoadFileRevocations(reader);
  }
  if (format == kStateFormatWithRecovery) {
    machine->parts().recovery.Load(reader);
  }
  if (!in.ok() || !in.AtEnd()) {
    return Error{ErrorCode::kCorrupt, "cannot decode the snapshot", {}, {}};
  }
  if (!StoresPeriodsSince(machine->feature_level_)) {
    machine->parts().central_pools.EstimatePeriodsSince(machine->now_, machine->wall_);
  }
  return machine;
}

Id128 Machine::Digest() const {
  Id128 digest{};
  Save([&](std::string_view piece) {
    std::string chained(reinterpret_cast<const char*>(digest.data()), digest.size());
    chained.append(piece);
    digest = Hash128(chained);
  });
  return digest;
}

}  // namespace holdfast::core
