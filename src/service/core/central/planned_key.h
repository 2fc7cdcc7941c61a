// A key that has a plan (C10). Its rate and its windows can differ from those of its pool, so it
// has the state of a whole meter beside its bucket.
#pragma once

#include <string>

#include "service/core/central/bucket_table.h"
#include "service/core/central/limit_meter.h"
#include "service/core/central/window_history.h"

namespace holdfast::core {

struct PlannedKey {
  std::string key;
  KeyPlan plan{};
  MeterState meter{};
  WindowHistory history{};
  BucketState bucket{};

  // Moves the key to the time of a request, and returns the meter that decides it. `pool` is the
  // definition of the key's pool.
  LimitMeter Advance(const LimitSpec& pool, Timestamp now, WallTime wall);
  // Continues under another plan. Call Advance() first, whose meter knows what has been `spent`.
  void Change(const KeyPlan& to, FineTokens spent, const LimitSpec& pool, Timestamp now,
              WallTime wall);

  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader, const LimitSpec& pool);
};

}  // namespace holdfast::core
