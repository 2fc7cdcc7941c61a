// Builds the text of one Prometheus scrape. A family is a metric name with its type and help text,
// and has one sample for each set of labels. Families appear in the order in which they are added.
#pragma once

#include <string>
#include <vector>

#include <prometheus/metric_family.h>

#include "common/base/histogram.h"

namespace holdfast::metrics {

class MetricFamilies {
 public:
  using Type = prometheus::MetricType;
  using Labels = std::vector<prometheus::ClientMetric::Label>;

  // Starts a family, to which the following calls of Add belong.
  void Open(const char* name, Type type, const char* help);
  // Adds a sample to the current family, which must be of counters or gauges.
  void Add(Labels&& labels, double value);
  // Adds a sample to the current family, which must be of histograms.
  void Add(Labels&& labels, const HistogramData& data);

  // Each of these adds a family that has one sample without labels.
  void Histogram(const char* name, const char* help, const HistogramData& data);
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

  // Returns all families in Prometheus's text format.
  std::string Text() const;

 private:
  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace holdfast::metrics
