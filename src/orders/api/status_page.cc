// An HTML status page that needs neither JavaScript nor Prometheus.
#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include "orders/api/routes.h"
#include "orders/core/backlog.h"

namespace holdfast::orders {
namespace {

constexpr const char* kPageHead = R"(<!doctype html><html lang="en"><meta charset="utf-8">
<meta http-equiv="refresh" content="5"><meta name="viewport" content="width=device-width">
<title>holdfast-orders</title><style>
:root{color-scheme:light dark}body{font:15px system-ui,sans-serif;margin:2em}
main{columns:24em;column-gap:3em}section{break-inside:avoid;padding-bottom:1.5em}
h2{font-size:1em;margin:0 0 .4em}table{width:100%;border-collapse:collapse}
td{border-top:1px solid #8884;padding:.2em 0;overflow-wrap:anywhere}
td+td{text-align:right;white-space:nowrap;font-variant-numeric:tabular-nums}
.alarm{color:#d32f2f;font-weight:bold}</style><h1>holdfast-orders</h1>)";

std::string EscapeHtml(const std::string& text) {
  return absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
}

template <typename Value>
std::string Row(const std::string& name, const Value& value, bool alarm = false) {
  return fmt::format("<tr{}><td>{}<td>{}", alarm ? " class=alarm" : "", EscapeHtml(name), value);
}

std::string Alarm(const std::string& name, std::int64_t count) {
  return Row(name, count, count > 0);
}

std::string Section(const char* title, const std::string& rows) {
  return fmt::format("<section><h2>{}</h2><table>{}</table></section>\n", title,
                     rows.empty() ? Row("none", "") : rows);
}

std::string Rows(const std::map<std::string, std::int64_t>& counts) {
  std::string rows;
  for (const auto& [name, count] : counts) {
    rows += Row(name, count);
  }
  return rows;
}

// Returns the upper bound of the bucket that contains the given percentile.
std::string Quantile(const HistogramData& data, std::uint64_t percent) {
  std::uint64_t all = 0;
  for (const std::uint64_t count : data.counts) {
    all += count;
  }
  std::uint64_t below = 0;
  for (std::size_t i = 0; i < data.bounds.size() && all > 0; ++i) {
    if ((below += data.counts[i]) * 100 >= all * percent) {
      return fmt::format("≤ {:.7g} ms", data.bounds[i] * 1000);
    }
  }
  return all == 0 ? "-" : fmt::format("over {:g} s", data.bounds.back());
}

std::string Times(const std::string& name, const Histogram& histogram) {
  return Row(name + ", median", Quantile(histogram.Read(), 50)) +
         Row(name + ", p99", Quantile(histogram.Read(), 99));
}

std::string BacklogRows(const Result<Backlog>& backlog) {
  if (!backlog.ok()) {
    return Row(backlog.error().message, "", true);
  }
  const auto age = [](std::int64_t millis) {
    return fmt::format("{:.1f} s", static_cast<double>(millis) / 1000);
  };
  std::string destinations;
  for (const DestinationBacklog& one : backlog->destinations) {
    destinations += Row(fmt::format("destination {}, {}", one.name, NameOf(one.state)),
                        fmt::format("{} unsent, lag {}", one.unsent, age(one.lag_ms)),
                        one.state != DestinationBacklog::State::kActive);
  }
  return Row("PENDING", backlog->pending) + Row("RECONCILING", backlog->reconciling) +
         Row("oldest operation", age(backlog->oldest_ms)) +
         Alarm("need manual review", backlog->attention) + Row("unsent events", backlog->unsent) +
         Row("outbox lag", age(backlog->lag_ms)) + Alarm("refused events", backlog->refused) +
         destinations;
}

std::string StoreSections(const Metrics& metrics) {
  std::map<std::string, std::int64_t> responses;
  for (const auto& [labels, count] : metrics.responses) {
    responses[NameOf(labels.second)] += count;
  }
  std::multimap<std::int64_t, std::string, std::greater<>> hottest;
  for (const auto& [key, counter] : metrics.conflicts.keys()) {
    hottest.emplace(counter.count, key);
  }
  std::string conflicts;
  for (auto key = hottest.begin(); key != hottest.end() && std::distance(hottest.begin(), key) < 10;
       ++key) {
    conflicts += Row(key->second, key->first);
  }
  std::string capacity;
  for (const auto& [labels, units] : metrics.capacity) {
    const auto& [cause, table, index, writes] = labels;
    capacity += Row(fmt::format("{}: {}{}{}", NameOf(cause), NameOf(table),
                                index == Index::kNone ? "" : ", index ", NameOf(index)),
                    fmt::format("{:.1f} {}", units, writes ? "W" : "R"));
  }
  return Section("Store responses", Rows(responses)) + Section("Conflicts by key", conflicts) +
         Section("Capacity units by cause", capacity);
}

std::string RenderPage(const Settings& settings, const Seal& seal, const Metrics& metrics,
                       const Result<Backlog>& backlog, WallTime now) {
  std::string ended;
  for (const auto& [labels, count] : metrics.ended) {
    ended += Row(fmt::format("{} {}", NameOf(labels.first), NameOf(labels.second)), count);
  }
  return kPageHead +
         fmt::format("<p>{} in {}, {}, at {}. Counts cover this service since it started.<main>",
                     EscapeHtml(settings.name), EscapeHtml(settings.region),
                     NameOf(seal.role.value_or(settings.role)), TimeText(now)) +
         Section("Unfinished work (counted up to 1,000)",
                 (seal.expiry_paused
                      ? Row("expiry of restored reservations", "paused until resume-expiry", true)
                      : "") +
                     BacklogRows(backlog)) +
         Section("Stock compared with the ledger",
                 metrics.drift.has_value()
                     ? Alarm("drift at " + TimeText(metrics.checked), *metrics.drift)
                     : Row("not checked yet", "")) +
         Section("Finished operations", ended) +
         Section("Unknown outcomes and duplicates",
                 Row("responses without a final state", metrics.unresolved_responses) +
                     Row("replays by token", metrics.token_replays) +
                     Row("replays by guard", metrics.guard_replays) +
                     Row("replays by record", metrics.record_replays) +
                     Row("keys reused", metrics.key_mismatches) +
                     Alarm("token mismatches", metrics.token_mismatches)) +
         Section("Times", Times("request", metrics.latency) + Times("recovery", metrics.recovery) +
                              Times("delivery", metrics.delivery)) +
         Section("Decisions", Rows(metrics.decisions)) + Section("Events", Rows(metrics.events)) +
         StoreSections(metrics) + "</main></html>";
}

}  // namespace

HandlerTask GetPage(const Settings& settings, const Seal& seal, const Metrics& metrics,
                    BacklogReader& reader, Environment& env) {
  const Result<Backlog> backlog = co_await reader.Read();
  http::HttpResponse response =
      Document(200, "text/html; charset=utf-8",
               RenderPage(settings, seal, metrics, backlog, env.NowMillis()));
  response.fields += "Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'\r\n";
  co_return response;
}

}  // namespace holdfast::orders
