// Looks up the keys of one central pool, and saves it.
#include "service/core/central/central_pool.h"

#include <algorithm>
#include <utility>

namespace holdfast::core {

PlannedKey* CentralPool::FindPlan(const KeyDigest& key) const {
  const auto found = plans.empty() ? plans.end() : plans.find(key);
  return found == plans.end() ? nullptr : found->second.get();
}

MilliTokens CentralPool::PreviousOnlyCount(const KeyDigest& key) const {
  const std::optional<BucketState> found = previous.size() == 0 ? std::nullopt : previous.Find(key);
  return found.has_value() ? static_cast<MilliTokens>(found->full_at / kFinePerMilli) : 0;
}

std::string CentralPool::TextOf(const KeyDigest& key) const {
  if (!key.IsHash()) {
    return key.ShortKey();
  }
  if (const PlannedKey* planned = FindPlan(key)) {
    return planned->key;
  }
  const std::string_view text = buckets.TextOf(key);
  return std::string(text.empty() ? previous.TextOf(key) : text);
}

TakeResult CentralPool::Describe(const LimitMeter& applied, FineTokens full_at, TakeVerdict verdict,
                                 const BucketChange& change, Timestamp now) const {
  TakeResult result = applied.Describe(full_at, verdict, change);
  if (&applied != &meter && applied.spec() != meter.spec()) {
    result.pool_spec = meter.spec();
  }
  // No key leaves a full pool of token buckets before its next sweep.
  if (verdict == TakeVerdict::kKeyLimit && result.spec.window == WindowKind::kNone &&
      buckets.size() >= result.spec.max_keys) {
    result.retry_after = std::max(result.retry_after, sweep_at.value_or(now) - now);
  }
  return result;
}

void CentralPool::Save(Saver& saver, bool with_usage) const {
  saver(number, name_space, name, on_demand, changed_at, swept_at, sweep_at);
  meter.Save(saver);
  buckets.Save(saver, with_usage);
  if (!with_usage) {
    return;
  }
  saver(store_keys, history);
  previous.Save(saver, with_usage);
  saver(static_cast<std::uint64_t>(plans.size()));
  for (const auto& [key, planned] : plans) {
    saver(key);
    planned->Save(saver);
  }
}

void CentralPool::Load(ArchiveReader& reader, bool with_usage) {
  reader(number, name_space, name, on_demand, changed_at, swept_at, sweep_at);
  meter.Load(reader);
  buckets = BucketTable(meter.spec().window);
  previous = BucketTable(meter.spec().window);
  buckets.Load(reader, with_usage);
  if (!with_usage) {
    return;
  }
  reader(store_keys, history);
  previous.Load(reader, with_usage);
  std::uint64_t count = 0;
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    KeyDigest key;
    reader(key);
    auto planned = std::make_unique<PlannedKey>();
    planned->Load(reader, meter.spec());
    plans.emplace_hint(plans.end(), key, std::move(planned));
  }
}

std::string CentralPool::FindInconsistency() const {
  const std::string pool = "the central pool " + name;
  if (!sweep_at.has_value() && (on_demand || buckets.size() + previous.size() > 0)) {
    return pool + " would never be swept";
  }
  if (!buckets.IsConsistent() || !previous.IsConsistent()) {
    return pool + " has a bucket that is full before its next sweep, or a key without a bucket";
  }
  if (previous.size() > 0 && !history.previous_limit().has_value()) {
    return pool + " keeps the counts of a window that it does not know";
  }
  if (on_demand && !plans.empty()) {
    return pool + " would disappear with its plans";
  }
  for (auto key = previous.NextKey({}); key.has_value(); key = previous.NextKey(key)) {
    if (buckets.Find(*key).has_value()) {
      return pool + " has a key in the tables of both windows";
    }
  }
  for (const auto& [key, planned] : plans) {
    if (buckets.Find(key).has_value() || previous.Find(key).has_value() ||
        !(KeyDigest::Of(planned->key) == key)) {
      return pool + " has a key with a plan that has a second count";
    }
  }
  return {};
}

}  // namespace holdfast::core
