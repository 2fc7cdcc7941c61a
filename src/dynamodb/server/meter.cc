// Records the server's metrics and formats them for Prometheus.
#include "dynamodb/server/meter.h"

#include "common/metrics/metric_families.h"

namespace holdfast::dynamodb_server {

void ServerMetrics::CountRequest(const std::string& operation, const std::string& error,
                                 Duration latency) {
  // Unknown operations share one label, because clients could invent any number of names.
  static const std::string kUnknown = "unknown";
  const bool known = !operation.empty() && error != "UnknownOperationException";
  ++outcomes_[{known ? operation : kUnknown, error}];
  times_[known ? operation : kUnknown].Record(latency);
}

void ServerMetrics::CountCommit(bool succeeded, Duration latency) {
  commits_.Record(latency);
  failed_commits_ += succeeded ? 0 : 1;
}

std::string ServerMetrics::Text(const Levels& levels) const {
  using Type = metrics::MetricFamilies::Type;
  metrics::MetricFamilies families;
  families.Open("holdfast_dynamodb_requests_total", Type::Counter,
                "Answered requests; error is empty for those that succeeded.");
  for (const auto& [outcome, count] : outcomes_) {
    families.Add({{"operation", outcome.first}, {"error", outcome.second}},
                 static_cast<double>(count));
  }
  families.Open("holdfast_dynamodb_request_seconds", Type::Histogram,
                "From a complete request to its answer.");
  for (const auto& [operation, times] : times_) {
    families.Add({{"operation", operation}}, times.Read());
  }
  families.Histogram("holdfast_dynamodb_commit_seconds", "Making the writes of one turn durable.",
                     commits_.Read());
  families.Counter("holdfast_dynamodb_failed_commits_total",
                   "Commits after which the outcome was unknown.", failed_commits_);
  families.Gauge("holdfast_dynamodb_connections", "Open connections.", levels.connections);
  families.Gauge("holdfast_dynamodb_held_transactions", "Transactions that wait to be released.",
                 levels.held);
  families.Gauge("holdfast_dynamodb_disk_bytes", "Size of the data directory, roughly.",
                 levels.disk_bytes);
  return families.Text();
}

}  // namespace holdfast::dynamodb_server
