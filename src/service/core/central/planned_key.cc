// Advances and saves the state of a key that has a plan.
#include "service/core/central/planned_key.h"

#include "service/core/central/fields.h"

namespace holdfast::core {

LimitMeter PlannedKey::Advance(const LimitSpec& pool, Timestamp now, WallTime wall) {
  LimitMeter advanced(ApplyPlan(plan, pool), plan.start_day, meter);
  advanced.CountOverage();
  const WindowHistory::Shift shift = history.Advance(advanced, now, wall, /*has_counts=*/true);
  if (shift.previous == WindowHistory::Previous::kFromCurrent) {
    bucket.previous = static_cast<MilliTokens>(bucket.full_at / kFinePerMilli);
  } else if (shift.previous == WindowHistory::Previous::kCleared) {
    bucket.previous = 0;
  }
  if (shift.previous != WindowHistory::Previous::kUnchanged) {
    former_previous = {};
  }
  bucket.full_at = shift.has_ended ? 0 : bucket.full_at;
  meter = advanced.state();
  return advanced;
}

void PlannedKey::Change(const KeyPlan& to, const LimitSpec& pool, Timestamp now, WallTime wall) {
  const LimitMeter before = Advance(pool, now, wall);
  meter.settled = 0;
  meter.settled_at = now;
  bucket.full_at = before.Spent(bucket.full_at);
  if (to.start_day != plan.start_day) {
    former_previous = PreviousWindow(before);
    // The count passes to the window that contains the present under the new first day.
    LimitMeter moved(ApplyPlan(to, pool), to.start_day, {.settled_at = now});
    static_cast<void>(moved.Advance(now, wall));
    meter = moved.state();
  }
  plan = to;
  Advance(pool, now, wall);  // The history learns the new limit.
}

void PlannedKey::Save(Saver& saver) const {
  saver(key, plan, history, bucket.previous, former_previous);
  SaveFineTokens(saver, bucket.full_at);
  meter.Save(saver);
}

void PlannedKey::Load(ArchiveReader& reader, const LimitSpec& pool) {
  reader(key, plan, history, bucket.previous, former_previous);
  bucket.full_at = LoadFineTokens(reader);
  meter.Load(reader);
  if (!Check(plan).ok() || !CheckPlanFits(plan, pool).ok()) {
    reader.Fail();
  }
}

}  // namespace holdfast::core
