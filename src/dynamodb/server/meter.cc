// Records the server's metrics and formats them for Prometheus.
#include "dynamodb/server/meter.h"

#include <iterator>

#include <fmt/format.h>

namespace holdfast::dynamodb_server {

namespace {

void Append(const Histogram& times, const std::string& name, const std::string& label,
            std::string& text) {
  const HistogramData data = times.Read();
  auto out = std::back_inserter(text);
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < data.counts.size(); ++i) {
    count += data.counts[i];
    fmt::format_to(out, "{}_bucket{{{}{}le=\"{}\"}} {}\n", name, label, label.empty() ? "" : ",",
                   i < data.bounds.size() ? fmt::to_string(data.bounds[i]) : "+Inf", count);
  }
  const std::string braces = label.empty() ? "" : "{" + label + "}";
  fmt::format_to(out, "{0}_sum{1} {2}\n{0}_count{1} {3}\n", name, braces, data.sum, count);
}

}  // namespace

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
  std::string text;
  auto out = std::back_inserter(text);
  const auto head = [&out](const char* name, const char* type, const char* help) {
    fmt::format_to(out, "# HELP holdfast_dynamodb_{0} {2}\n# TYPE holdfast_dynamodb_{0} {1}\n",
                   name, type, help);
  };
  head("requests_total", "counter", "Answered requests; error is empty for those that succeeded.");
  for (const auto& [outcome, count] : outcomes_) {
    fmt::format_to(out, "holdfast_dynamodb_requests_total{{operation=\"{}\",error=\"{}\"}} {}\n",
                   outcome.first, outcome.second, count);
  }
  head("request_seconds", "histogram", "From a complete request to its answer.");
  for (const auto& [operation, times] : times_) {
    Append(times, "holdfast_dynamodb_request_seconds", fmt::format("operation=\"{}\"", operation),
           text);
  }
  head("commit_seconds", "histogram", "Making the writes of one turn durable.");
  Append(commits_, "holdfast_dynamodb_commit_seconds", "", text);
  const auto plain = [&](const char* name, const char* type, const char* help,
                         std::uint64_t value) {
    head(name, type, help);
    fmt::format_to(out, "holdfast_dynamodb_{} {}\n", name, value);
  };
  plain("failed_commits_total", "counter", "Commits after which the outcome was unknown.",
        failed_commits_);
  plain("connections", "gauge", "Open connections.", levels.connections);
  plain("held_transactions", "gauge", "Transactions that wait to be released.", levels.held);
  plain("disk_bytes", "gauge", "Size of the data directory, roughly.", levels.disk_bytes);
  return text;
}

}  // namespace holdfast::dynamodb_server
