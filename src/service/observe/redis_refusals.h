// Counts the refused commands of Redis clients by reason. Many lock libraries take any refusal for
// "the lock is held", so their users see it only here and in the log.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace holdfast::metrics {
class MetricFamilies;
}

namespace holdfast::observe {

// This class is thread-safe.
class RedisRefusals {
 public:
  // A count of 0 makes the reason appear in the metric before its first refusal.
  void Add(std::string_view reason, std::uint64_t count);
  // Adds the counter under this name.
  void AddMetric(const char* name, metrics::MetricFamilies& families) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::uint64_t, std::less<>> counts_;
};

}  // namespace holdfast::observe
