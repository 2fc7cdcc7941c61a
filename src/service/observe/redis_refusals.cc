// Implements the counter of refused Redis commands.
#include "service/observe/redis_refusals.h"

#include "common/metrics/metric_families.h"

namespace holdfast::observe {

void RedisRefusals::Add(std::string_view reason, std::uint64_t count) {
  const std::lock_guard lock(mutex_);
  counts_[std::string(reason)] += count;
}

void RedisRefusals::AddMetric(const char* name, metrics::MetricFamilies& families) const {
  families.Open(name, metrics::MetricFamilies::Type::Counter,
                "Commands of Redis clients that were refused, by reason. An acquire of a lock that "
                "is held is not counted.");
  const std::lock_guard lock(mutex_);
  for (const auto& [reason, count] : counts_) {
    families.Add({{"reason", reason}}, static_cast<double>(count));
  }
}

}  // namespace holdfast::observe
