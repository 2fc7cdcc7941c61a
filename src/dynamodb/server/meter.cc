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
                "Requests that got a response, by operation and error. The error is empty for a "
                "successful request.");
  for (const auto& [outcome, count] : outcomes_) {
    families.Add({{"operation", outcome.first}, {"error", outcome.second}},
                 static_cast<double>(count));
  }
  families.Open("holdfast_dynamodb_request_seconds", Type::Histogram,
                "The time from receiving a complete request until its response.");
  for (const auto& [operation, times] : times_) {
    families.Add({{"operation", operation}}, times.Read());
  }
  families.Histogram("holdfast_dynamodb_commit_seconds",
                     "The time that one group commit took to make its writes durable.",
                     commits_.Read());
  families.Counter("holdfast_dynamodb_failed_commits_total",
                   "Commits that failed, so that the outcome of their writes is unknown.",
                   failed_commits_);
  families.Gauge("holdfast_dynamodb_connections", "Connections that are open.", levels.connections);
  families.Gauge(
      "holdfast_dynamodb_held_transactions",
      "Transactions that the fault `hold` has stopped and that are waiting to be released.",
      levels.held);
  families.Gauge("holdfast_dynamodb_disk_bytes", "The approximate size of the data directory.",
                 levels.disk_bytes);
  return families.Text();
}

}  // namespace holdfast::dynamodb_server
