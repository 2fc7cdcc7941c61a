// docs/ORDERS_OPERATIONS.md has the table.
#include "common/metrics/metric_families.h"
#include "common/net/connection_limiter.h"
#include "orders/api/routes.h"
#include "orders/core/survey.h"

namespace holdfast::orders {
namespace {

using Families = metrics::MetricFamilies;

double Real(std::int64_t count) {
  return static_cast<double>(count);
}

void AddCounts(Families& out, const char* label,
               const std::map<std::string, std::int64_t>& counts) {
  for (const auto& [name, count] : counts) {
    out.Add({{label, name}}, Real(count));
  }
}

void AddKeys(Families& out, const HotKeys& hot) {
  for (const auto& [key, tally] : hot.keys()) {
    out.Add({{"key", key}}, Real(tally.count));
  }
}

void AddOperations(const Meter& meter, Families& out) {
  out.Open("holdfast_orders_operations_total", Families::Type::Counter,
           "Operations that this service brought to their end.");
  for (const auto& [of, count] : meter.ended) {
    out.Add({{"kind", NameOf(of.first)}, {"state", NameOf(of.second)}}, Real(count));
  }
  out.Counter("holdfast_orders_unknown_outcomes_total", "Callers who were told no end: 202 or 504.",
              meter.left_open);
  out.Open("holdfast_orders_replays_total", Families::Type::Counter,
           "Repeats that did nothing, by what stopped them.");
  AddCounts(out, "layer",
            {{"token", meter.token_replays},
             {"guard", meter.guard_replays},
             {"record", meter.record_replays}});
  out.Open("holdfast_orders_mismatches_total", Families::Type::Counter,
           "A key or a token that came with other content.");
  AddCounts(out, "of", {{"key", meter.key_mismatches}, {"token", meter.token_mismatches}});
  out.Histogram("holdfast_orders_request_seconds", "From a request for an operation to its answer.",
                meter.latency.Read());
  out.Histogram("holdfast_orders_recovery_seconds",
                "From begin to end of operations that met silence or were taken over.",
                meter.recovery.Read());
  out.Open("holdfast_orders_decisions_total", Families::Type::Counter,
           "Of the reconciler and of operators.");
  AddCounts(out, "action", meter.decisions);
  out.Open("holdfast_orders_events_total", Families::Type::Counter,
           "Deliveries of events, sent or received.");
  AddCounts(out, "result", meter.events);
  out.Histogram("holdfast_orders_delivery_seconds",
                "From an operation to the acknowledgement of its event.", meter.delivery.Read());
}

void AddStore(const Meter& meter, Families& out) {
  // All of them from the start: a series that begins at 1 shows no increase.
  out.Open("holdfast_orders_store_answers_total", Families::Type::Counter,
           "Copies sent to the store, by what followed from the answer.");
  for (const char* cause : NamesOf(Cause())) {
    for (const char* answer : NamesOf(Conclusion())) {
      const auto found = meter.answers.find({*Named<Cause>(cause), *Named<Conclusion>(answer)});
      out.Add({{"cause", cause}, {"answer", answer}},
              found == meter.answers.end() ? 0 : Real(found->second));
    }
  }
  out.Open("holdfast_orders_capacity_units_total", Families::Type::Counter,
           "As the answers of the store name them.");
  for (const auto& [of, units] : meter.capacity) {
    const auto& [cause, table, index, writes] = of;
    out.Add({{"cause", NameOf(cause)},
             {"table", NameOf(table)},
             {"index", NameOf(index)},
             {"kind", writes ? "write" : "read"}},
            units);
  }
  out.Open("holdfast_orders_conflicts_total", Families::Type::Counter,
           "By shard, or else by table.");
  AddKeys(out, meter.conflicts);
  out.Open("holdfast_orders_throttles_total", Families::Type::Counter,
           "Within transactions: by shard, or else by table.");
  AddKeys(out, meter.throttles);
  if (meter.drift.has_value()) {
    out.Gauge("holdfast_orders_drift_units",
              "By which stock and ledger differed at the last check.", *meter.drift);
    out.Gauge("holdfast_orders_checked_timestamp_seconds", "When that was.",
              MillisOf(meter.checked) / 1000);
  }
}

void AddSurvey(const Survey& survey, Families& out) {
  out.Open("holdfast_orders_open_operations", Families::Type::Gauge,
           "In the store; counted up to about 1000.");
  AddCounts(out, "state", {{"PENDING", survey.pending}, {"RECONCILING", survey.reconciling}});
  out.Gauge("holdfast_orders_oldest_open_seconds",
            "Age of the oldest operation that has not ended.", Real(survey.oldest_ms) / 1000);
  out.Gauge("holdfast_orders_attention", "Operations and reservations on the list for people.",
            survey.attention);
  out.Gauge("holdfast_orders_unsent_events", "In the store; counted up to about 1000.",
            survey.unsent);
  out.Gauge("holdfast_orders_refused_events", "Refused for good, or behind one that is.",
            survey.refused);
  out.Gauge("holdfast_orders_outbox_lag_seconds",
            "Age of the oldest event that is unsent and not refused.", Real(survey.lag_ms) / 1000);
}

}  // namespace

Reply GetMetrics(Call& call) {
  const Result<Survey> survey = co_await TakeSurvey(call.shop);
  Families out;
  out.Gauge("holdfast_orders_store_up", "Whether the store answered for this scrape.", survey.ok());
  out.Gauge("holdfast_orders_leader", "Whether this service reconciles and sends events.",
            call.shop.Leads());
  out.Gauge("holdfast_orders_queued", "Transactions that wait in the queue of an item.",
            call.shop.queues.waiting());
  if (survey.ok()) {
    AddSurvey(*survey, out);
  }
  AddOperations(call.shop.meter, out);
  AddStore(call.shop.meter, out);
  co_return Document(200, "text/plain; version=0.0.4; charset=utf-8",
                     out.Text() + net::ConnectionLimiter::Metrics("holdfast_orders_"));
}

Reply GetStatus(Call& call) {
  const Result<Survey> survey = co_await TakeSurvey(call.shop);
  if (!survey.ok()) {
    co_return survey.error();
  }
  JsonOut out;
  out("role", call.shop.settings.role)("region", call.shop.settings.region);
  Survey::Fields(*survey, out("leads", call.shop.Leads()));
  co_return JsonAnswer(out.Take());
}

}  // namespace holdfast::orders
