// Collects metrics in prometheus-cpp's structures, and serializes them with that library.
#include "common/metrics/metric_families.h"

#include <cstddef>
#include <cstdint>
#include <sstream>
#include <utility>

#include <prometheus/text_serializer.h>

#include "common/base/check.h"

namespace holdfast::metrics {

void MetricFamilies::Open(const char* name, Type type, const char* help) {
  families_.push_back({name, help, type, {}});
}

void MetricFamilies::Add(Labels&& labels, double value) {
  HF_CHECK(!families_.empty() && families_.back().type != Type::Histogram,
           "a family of counters or gauges is open");
  prometheus::ClientMetric metric;
  metric.label = std::move(labels);
  (families_.back().type == Type::Counter ? metric.counter.value : metric.gauge.value) = value;
  families_.back().metric.push_back(std::move(metric));
}

void MetricFamilies::Add(Labels&& labels, const HistogramData& data) {
  HF_CHECK(!families_.empty() && families_.back().type == Type::Histogram,
           "a family of histograms is open");
  prometheus::ClientMetric metric;
  metric.label = std::move(labels);
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < data.counts.size(); ++i) {
    count += data.counts[i];
    if (i < data.bounds.size()) {
      metric.histogram.bucket.push_back({count, data.bounds[i]});
    }
  }
  metric.histogram.sample_count = count;
  metric.histogram.sample_sum = data.sum;
  families_.back().metric.push_back(std::move(metric));
}

void MetricFamilies::Histogram(const char* name, const char* help, const HistogramData& data) {
  Open(name, Type::Histogram, help);
  Add({}, data);
}

std::string MetricFamilies::Text() const {
  std::ostringstream text;
  prometheus::TextSerializer().Serialize(text, families_);
  return text.str();
}

}  // namespace holdfast::metrics
