// Metrics as Prometheus reads them: families, each with its samples, in the order in which they are
// added.
#pragma once

#include <string>
#include <vector>

#include <prometheus/metric_family.h>

#include "common/base/histogram.h"

namespace holdfast::rpc {

class MetricFamilies {
 public:
  using Type = prometheus::MetricType;
  using Labels = std::vector<prometheus::ClientMetric::Label>;

  // What is added next belongs to it.
  void Open(const char* name, Type type, const char* help);
  void Add(Labels&& labels, double value);
  void Add(Labels&& labels, const HistogramData& data);

  // Families of one sample.
  void OneHistogram(const char* name, const char* help, const HistogramData& data);
  template <typename Number>
  void Counter(const char* name, const char* help, Number value) {
    Open(name, Type::Counter, help);
    Add({}, static_cast<double>(value));
  }
  template <typename Number>
  void Gauge(const char* name, const char* help, Number value) {
    Open(name, Type::Gauge, help);
    Add({}, static_cast<double>(value));
  }

  std::string Text() const;

 private:
  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace holdfast::rpc
