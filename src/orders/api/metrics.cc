// The Prometheus metrics and the JSON status of a service. docs/reference/metrics.md is generated
// from the help texts.
#include "common/metrics/metric_families.h"
#include "common/net/connection_limiter.h"
#include "orders/api/routes.h"
#include "orders/core/backlog.h"
#include "orders/core/sink.h"

namespace holdfast::orders {
namespace {

using Families = metrics::MetricFamilies;

double ToDouble(std::int64_t count) {
  return static_cast<double>(count);
}

void AddCounts(Families& out, const char* label,
               const std::map<std::string, std::int64_t>& counts) {
  for (const auto& [name, count] : counts) {
    out.Add({{label, name}}, ToDouble(count));
  }
}

void AddKeys(Families& out, const HotKeys& hot) {
  for (const auto& [key, counter] : hot.keys()) {
    out.Add({{"key", key}}, ToDouble(counter.count));
  }
}

void AddOperations(const Metrics& metrics, Families& out) {
  out.Open("holdfast_orders_operations_total", Families::Type::Counter,
           "Operations that this instance committed or failed. A commit that it only discovered in "
           "the operation's record is not counted.");
  for (const auto& [labels, count] : metrics.ended) {
    out.Add({{"kind", NameOf(labels.first)}, {"state", NameOf(labels.second)}}, ToDouble(count));
  }
  out.Counter("holdfast_orders_unknown_outcomes_total",
              "Responses that had no final state (HTTP status 202 or 504).",
              metrics.unresolved_responses);
  out.Open("holdfast_orders_replays_total", Families::Type::Counter,
           "Duplicate requests that had no effect, by the layer that stopped them.");
  AddCounts(out, "layer",
            {{"token", metrics.token_replays},
             {"guard", metrics.guard_replays},
             {"record", metrics.record_replays}});
  out.Open("holdfast_orders_mismatches_total", Families::Type::Counter,
           "Idempotency keys or transaction tokens that were reused with different content.");
  AddCounts(out, "of", {{"key", metrics.key_mismatches}, {"token", metrics.token_mismatches}});
  out.Histogram("holdfast_orders_request_seconds",
                "The time from a request for an operation until its response.",
                metrics.latency.Read());
  out.Histogram(
      "holdfast_orders_recovery_seconds",
      "The time from start to end of operations that had an unknown outcome or were taken over.",
      metrics.recovery.Read());
  out.Open("holdfast_orders_decisions_total", Families::Type::Counter,
           "Decisions that the reconciler or an operator made, by action.");
  AddCounts(out, "action", metrics.decisions);
  out.Open("holdfast_orders_events_total", Families::Type::Counter,
           "Event deliveries that this instance sent or, as a mirror, received, by result.");
  AddCounts(out, "result", metrics.events);
  out.Open("holdfast_orders_destination_deliveries_total", Families::Type::Counter,
           "Attempts of this instance to deliver an event, by destination and result.");
  for (const auto& [destination, counts] : metrics.deliveries) {
    for (std::size_t code = 0; code < counts.size(); ++code) {
      out.Add({{"destination", destination}, {"result", NamesOf(Delivery::Code())[code]}},
              ToDouble(counts[code]));
    }
  }
  out.Histogram("holdfast_orders_delivery_seconds",
                "The time from an operation until its event was acknowledged.",
                metrics.delivery.Read());
}

void AddStore(const Metrics& metrics, Families& out) {
  // Every series is exported from the start, because one that first appears at 1 shows no increase.
  out.Open("holdfast_orders_store_answers_total", Families::Type::Counter,
           "Attempts at store requests, including retries, by purpose and outcome.");
  for (const char* cause : NamesOf(Cause())) {
    for (const char* outcome : NamesOf(StoreOutcome())) {
      const auto found =
          metrics.responses.find({*Named<Cause>(cause), *Named<StoreOutcome>(outcome)});
      out.Add({{"cause", cause}, {"answer", outcome}},
              found == metrics.responses.end() ? 0 : ToDouble(found->second));
    }
  }
  out.Open("holdfast_orders_capacity_units_total", Families::Type::Counter,
           "Capacity units that were consumed, as the store reports them.");
  for (const auto& [labels, units] : metrics.capacity) {
    const auto& [cause, table, index, writes] = labels;
    out.Add({{"cause", NameOf(cause)},
             {"table", NameOf(table)},
             {"index", NameOf(index)},
             {"kind", writes ? "write" : "read"}},
            units);
  }
  out.Open("holdfast_orders_conflicts_total", Families::Type::Counter,
           "Write conflicts, by stock shard or else by table. Only the 100 keys with the most "
           "recent conflicts are reported.");
  AddKeys(out, metrics.conflicts);
  out.Open("holdfast_orders_throttles_total", Families::Type::Counter,
           "Throttled writes in transactions whose cancellation reasons name the record. They are "
           "reported by the same keys as conflicts.");
  AddKeys(out, metrics.throttles);
  if (metrics.drift.has_value()) {
    out.Gauge("holdfast_orders_drift_units",
              "The number of units by which stock and ledger differed at the last check. For a "
              "shard that changed during the check, only bounds are checked. The metric is absent "
              "before the first check.",
              *metrics.drift);
    out.Gauge("holdfast_orders_checked_timestamp_seconds",
              "The Unix time of the last check of stock against ledger. The metric is absent "
              "before the first check.",
              ToEpochMillis(metrics.checked) / 1000);
  }
}

void AddDestinations(const std::vector<DestinationBacklog>& destinations, Families& out) {
  const auto add = [&](const char* name, const char* help, auto value_of) {
    out.Open(name, Families::Type::Gauge, help);
    for (const DestinationBacklog& destination : destinations) {
      out.Add({{"destination", destination.name}}, value_of(destination));
    }
  };
  add("holdfast_orders_destination_active",
      "1 if this instance sends to the destination. It is 0 after a 410 Gone, and if only the "
      "store or only this instance knows the destination.",
      [](const auto& one) { return one.state == DestinationBacklog::State::kActive ? 1.0 : 0.0; });
  add("holdfast_orders_destination_unsent_events",
      "Events that are waiting to be sent to the destination. The count stops at about 1,000.",
      [](const auto& one) { return ToDouble(one.unsent); });
  add("holdfast_orders_destination_refused_events",
      "Events that the destination rejected, or that are waiting behind a rejected event.",
      [](const auto& one) { return ToDouble(one.refused); });
  add("holdfast_orders_destination_lag_seconds",
      "The age of the oldest event that is waiting to be sent to the destination.",
      [](const auto& one) { return ToDouble(one.lag_ms) / 1000; });
}

void AddBacklog(const Backlog& backlog, Families& out) {
  out.Open("holdfast_orders_open_operations", Families::Type::Gauge,
           "Operations that have not ended, by state. The count stops at about 1,000.");
  AddCounts(out, "state", {{"PENDING", backlog.pending}, {"RECONCILING", backlog.reconciling}});
  out.Gauge("holdfast_orders_oldest_open_seconds",
            "The age of the oldest operation that has not ended.",
            ToDouble(backlog.oldest_ms) / 1000);
  out.Gauge("holdfast_orders_attention", "Operations and reservations that need manual review.",
            backlog.attention);
  out.Gauge("holdfast_orders_unsent_events",
            "Events that are waiting to be sent, not counting rejected ones. The count stops at "
            "about 1,000.",
            backlog.unsent);
  out.Gauge("holdfast_orders_refused_events",
            "Events that the receiver rejected, or that are waiting behind a rejected event.",
            backlog.refused);
  out.Gauge("holdfast_orders_outbox_lag_seconds",
            "The age of the oldest event that is neither sent nor rejected.",
            ToDouble(backlog.lag_ms) / 1000);
}

}  // namespace

HandlerTask GetMetrics(const Metrics& metrics, const Seal& seal, BacklogReader& reader,
                       PollSchedule& schedule, const ItemQueues& queues) {
  const Result<Backlog> backlog = co_await reader.Read();
  Families out;
  out.Gauge("holdfast_orders_store_up",
            "1 if the store responded during this scrape. If it is 0, the gauges of open "
            "operations and events are absent.",
            backlog.ok());
  out.Gauge("holdfast_orders_leader", "1 if this instance runs the reconciler and sends events.",
            schedule.IsLeader());
  out.Gauge("holdfast_orders_queued", "Transactions that are waiting in the queue of an item.",
            queues.waiting());
  out.Gauge("holdfast_orders_expiry_paused",
            "1 if the reservations from before a restore or a promotion do not expire, because no "
            "operator has run `resume-expiry` yet.",
            seal.expiry_paused);
  if (backlog.ok()) {
    AddBacklog(*backlog, out);
    // A home that was demoted keeps its destinations, but must not raise their alert.
    AddDestinations(
        seal.role == Role::kHome ? backlog->destinations : std::vector<DestinationBacklog>(), out);
  }
  AddOperations(metrics, out);
  AddStore(metrics, out);
  co_return Document(200, "text/plain; version=0.0.4; charset=utf-8",
                     out.Text() + net::ConnectionLimiter::Metrics("holdfast_orders_"));
}

HandlerTask GetStatus(const Settings& settings, const Seal& seal, BacklogReader& reader,
                      PollSchedule& schedule) {
  const Result<Backlog> backlog = co_await reader.Read();
  if (!backlog.ok()) {
    co_return backlog.error();
  }
  JsonOut out;
  out("role", seal.role.value_or(settings.role))("region", settings.region);
  out("format", seal.format)("lanes", seal.lanes)("epoch", seal.epoch);
  out("expiry_paused", seal.expiry_paused);
  Backlog::Fields(*backlog, out("leads", schedule.IsLeader()));
  co_return JsonAnswer(out.Take());
}

}  // namespace holdfast::orders
