// One page for a first look, without a script and without Prometheus.
#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include "orders/api/routes.h"
#include "orders/core/survey.h"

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

std::string Html(const std::string& text) {
  return absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
}

template <typename Value>
std::string Row(const std::string& name, const Value& value, bool alarm = false) {
  return fmt::format("<tr{}><td>{}<td>{}", alarm ? " class=alarm" : "", Html(name), value);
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

// The bound of the bucket in which that share of all is reached.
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

std::string OpenRows(const Result<Survey>& survey) {
  if (!survey.ok()) {
    return Row(survey.error().message, "", true);
  }
  const auto age = [](std::int64_t millis) {
    return fmt::format("{:.1f} s", static_cast<double>(millis) / 1000);
  };
  return Row("PENDING", survey->pending) + Row("RECONCILING", survey->reconciling) +
         Row("oldest operation", age(survey->oldest_ms)) +
         Alarm("on the list for people", survey->attention) + Row("unsent events", survey->unsent) +
         Row("outbox lag", age(survey->lag_ms)) + Alarm("refused events", survey->refused);
}

std::string StoreSections(const Meter& meter) {
  std::map<std::string, std::int64_t> answers;
  for (const auto& [of, count] : meter.answers) {
    answers[NameOf(of.second)] += count;
  }
  std::multimap<std::int64_t, std::string, std::greater<>> hottest;
  for (const auto& [key, tally] : meter.conflicts.keys()) {
    hottest.emplace(tally.count, key);
  }
  std::string conflicts;
  for (auto key = hottest.begin(); key != hottest.end() && std::distance(hottest.begin(), key) < 10;
       ++key) {
    conflicts += Row(key->second, key->first);
  }
  std::string capacity;
  for (const auto& [of, units] : meter.capacity) {
    const auto& [cause, table, index, writes] = of;
    capacity += Row(fmt::format("{}: {}{}{}", NameOf(cause), NameOf(table),
                                index == Index::kNone ? "" : ", index ", NameOf(index)),
                    fmt::format("{:.1f} {}", units, writes ? "W" : "R"));
  }
  return Section("Answers of the store", Rows(answers)) + Section("Conflicts by key", conflicts) +
         Section("Capacity units by cause", capacity);
}

std::string PageText(const Shop& shop, const Result<Survey>& survey) {
  const Meter& meter = shop.meter;
  std::string ended;
  for (const auto& [of, count] : meter.ended) {
    ended += Row(fmt::format("{} {}", NameOf(of.first), NameOf(of.second)), count);
  }
  return kPageHead +
         fmt::format(
             "<p>{} in {}, {}, at {}. Counts are those of this service since it began.<main>",
             Html(shop.settings.name), Html(shop.settings.region), NameOf(shop.settings.role),
             TimeText(shop.Now())) +
         Section("Open now (counted up to 1,000)", OpenRows(survey)) +
         Section("Stock against ledger",
                 meter.drift.has_value()
                     ? Alarm("drift at " + TimeText(meter.checked), *meter.drift)
                     : Row("not checked yet", "")) +
         Section("Operations ended", ended) +
         Section("Unknowns and repeats", Row("callers told no end", meter.left_open) +
                                             Row("replays by token", meter.token_replays) +
                                             Row("replays by guard", meter.guard_replays) +
                                             Row("replays by record", meter.record_replays) +
                                             Row("keys reused", meter.key_mismatches) +
                                             Alarm("token mismatches", meter.token_mismatches)) +
         Section("Times", Times("request", meter.latency) + Times("recovery", meter.recovery) +
                              Times("delivery", meter.delivery)) +
         Section("Decisions", Rows(meter.decisions)) + Section("Events", Rows(meter.events)) +
         StoreSections(meter) + "</main></html>";
}

}  // namespace

Reply GetPage(Call& call) {
  const Result<Survey> survey = co_await TakeSurvey(call.shop);
  http::HttpResponse answer =
      Document(200, "text/html; charset=utf-8", PageText(call.shop, survey));
  answer.fields += "Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'\r\n";
  co_return answer;
}

}  // namespace holdfast::orders
