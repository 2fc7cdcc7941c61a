#include "service/observe/metrics.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <string>
#include <utility>

#include "common/metrics/metric_families.h"
#include "common/tls/certificate_metrics.h"
#include "holdfast/v1/admin.pb.h"
#include "service/observe/telemetry.h"

namespace holdfast::observe {
namespace {

using prometheus::MetricType;

using Families = metrics::MetricFamilies;

// One sample for each of the causes that are expected, and for others that did occur.
void ByCause(Families& families, const char* name, const char* help, const CauseCounts& counts,
             std::initializer_list<core::Cause> expected) {
  families.Open(name, MetricType::Counter, help);
  CauseCounts shown = counts;
  for (const core::Cause cause : expected) {
    shown[static_cast<std::size_t>(cause)] += 1;
  }
  for (std::size_t i = 0; i < counts.size(); ++i) {
    if (shown[i] > 0) {
      families.Add({{"cause", core::CauseName(static_cast<core::Cause>(i))}},
                   static_cast<double>(counts[i]));
    }
  }
}

double SecondsOf(const google::protobuf::Duration& duration) {
  return static_cast<double>(duration.seconds()) + static_cast<double>(duration.nanos()) / 1e9;
}

void AddLog(Families& families, const v1::GetStatusResponse& status,
            const engine::RunnerStats& stats) {
  families.Open("holdfast_operations_total", MetricType::Counter,
                "Commands that were committed (kind=\"command\") and reads that were served "
                "(kind=\"read\").");
  families.Add({{"kind", "command"}}, static_cast<double>(stats.engine.commands));
  families.Add({{"kind", "read"}}, static_cast<double>(stats.engine.reads));
  families.Counter("holdfast_overloaded_total",
                   "Requests that were rejected because the engine's queue was full.",
                   stats.engine.overloaded);
  families.Counter("holdfast_batches_total", "Batches that were committed, including ticks.",
                   stats.engine.batches);
  families.Counter("holdfast_journal_syncs_total", "Times that the journal was synced to disk.",
                   stats.journal.syncs);
  families.Counter("holdfast_journal_bytes_total",
                   "Bytes that were appended to the journal, including padding.",
                   stats.journal.bytes_appended);
  families.Histogram("holdfast_journal_sync_duration_seconds",
                     "The time that one fdatasync of the journal took.",
                     stats.journal.sync_seconds);
  families.Histogram(
      "holdfast_commit_duration_seconds",
      "The time from sealing a batch that has commands until it was durable and applied.",
      stats.commit_seconds);
  families.Histogram("holdfast_batch_commands",
                     "The number of commands in a batch. Empty batches are not counted.",
                     stats.batch_commands);
  families.Histogram("holdfast_batch_bytes",
                     "The encoded size of a batch. Empty batches are not counted.",
                     stats.batch_bytes);
  families.Gauge("holdfast_queue_depth",
                 "Operations that are waiting for the engine or the journal.",
                 stats.engine.queue_depth + stats.inbox);
  families.Gauge("holdfast_accepting_writes",
                 "1 if this node accepts writes. It is 0 while the log cannot be written, or while "
                 "a standby cannot forward requests to the leader.",
                 stats.accepting_writes ? 1 : 0);
  families.Gauge("holdfast_log_index", "The log position of the newest batch.", status.index());
  families.Gauge("holdfast_log_first_index",
                 "The log position of the oldest batch that is still stored.",
                 stats.journal_first_index);
  families.Gauge("holdfast_epoch",
                 "The current epoch, which increases each time a server starts to write the log.",
                 status.epoch());
  families.Gauge("holdfast_shadow_lag_entries",
                 "Log entries that are not yet applied to the copy of the state from which "
                 "snapshots are written.",
                 status.shadow_lag());
  families.Gauge("holdfast_snapshot_index", "The log position of the newest snapshot.",
                 status.snapshot_index());
  families.Counter("holdfast_snapshots_total",
                   "Snapshots that were written since the process started.",
                   stats.shadow.snapshots);
  if (status.has_snapshot_age()) {
    families.Gauge(
        "holdfast_snapshot_age_seconds",
        "The age of the newest snapshot. The metric is absent while there is no snapshot.",
        SecondsOf(status.snapshot_age()));
  }
}

// Of an embedded server: it leads, alone.
void AddCluster(Families& families, const engine::RunnerStats& stats) {
  engine::MemberStatus alone;
  alone.role = engine::Role::kLeading;
  const engine::MemberStatus& member = stats.member.has_value() ? *stats.member : alone;
  const auto alive = std::count_if(member.peers.begin(), member.peers.end(),
                                   [](const engine::PeerState& peer) { return peer.alive; });
  families.Gauge("holdfast_node_leads",
                 "1 if this node is the leader. The sum over a cluster is 1, briefly 0 during a "
                 "failover, and 2 until a replaced leader notices.",
                 member.role == engine::Role::kLeading ? 1 : 0);
  families.Gauge("holdfast_node_failed",
                 "1 if this node has detected an inconsistency and rejects all requests.",
                 member.role == engine::Role::kFailed ? 1 : 0);
  families.Gauge("holdfast_node_phi",
                 "How strongly a standby suspects that the leader has failed (phi accrual). The "
                 "standby acts at 8.",
                 member.phi);
  families.Gauge(
      "holdfast_nodes_alive",
      "Nodes of the cluster that keep their record in etcd up to date, as seen by this node.",
      std::max<std::ptrdiff_t>(alive, 1));
  families.Gauge(
      "holdfast_nodes_expected",
      "Nodes that belong to the cluster: they have a record in etcd and were not removed.",
      std::max<std::size_t>(member.peers.size(), 1));
  families.Counter("holdfast_node_takeovers_total", "Times that this node became the leader.",
                   member.takeovers);
  families.Counter("holdfast_log_unknown_appends_total",
                   "Appends to etcd whose outcome was unknown. Each was resolved by sending the "
                   "same bytes again.",
                   member.unknown_appends);
  std::uint64_t db_bytes = 0;
  for (const journal::etcd::EndpointHealth& endpoint : member.store) {
    db_bytes = std::max(db_bytes, endpoint.db_bytes);
  }
  families.Gauge("holdfast_etcd_db_bytes",
                 "The size of the largest database among the etcd members, polled every 5 seconds. "
                 "The space quota applies to this size.",
                 db_bytes);
  families.Gauge("holdfast_etcd_quota_bytes",
                 "The space quota of the etcd members, as they report it (etcd 3.6 and later) or "
                 "else from the setting etcd.quota_bytes.",
                 member.store_quota_bytes);
  families.Gauge("holdfast_etcd_full",
                 "1 while new grants are stopped because an etcd member has used 90% of its quota "
                 "or has a NOSPACE alarm.",
                 member.store_full ? 1 : 0);
  families.Counter("holdfast_log_relists_total",
                   "Times that the watch on the log in etcd had to be restarted.", member.relists);
}

void AddAlarmCounts(Families& families, const v1::GetStatusResponse& status) {
  // Alert rules use these codes, so their series exist from the start.
  std::map<std::string, int> counts{{"ETCD_ACCESS_DENIED", 0},
                                    {"ETCD_ADVISORY", 0},
                                    {"ETCD_COMPACTION_STALLS", 0},
                                    {"ETCD_ENDPOINT_SKIPPED", 0},
                                    {"ETCD_MEMBER_DOWN", 0},
                                    {"ETCD_MEMBER_UNHEALTHY", 0},
                                    {"ETCD_NOT_COMPACTED", 0},
                                    {"NODE_NAME_IN_USE", 0},
                                    {"RESTORE_UNCHECKED", 0},
                                    {"ETCD_MEMBER_DAMAGED", 0},
                                    {"NODE_BEHIND", 0},
                                    {"SNAPSHOT_DAMAGED", 0},
                                    {"IDENTITIES_DIFFER", 0},
                                    {"IDENTITY_IGNORED", 0},
                                    {"REVOKED_TOKEN_LISTED", 0},
                                    {"DISK_LOW", 0},
                                    {"AUDIT_DROPPED", 0},
                                    {"BACKUP_OVERDUE", 0},
                                    {"CERTIFICATE_EXPIRING", 0}};
  for (const v1::Alarm& alarm : status.alarms()) {
    ++counts[alarm.code()];
  }
  families.Open("holdfast_alarms", MetricType::Gauge,
                "The alarms that holdfast status shows for this node, by code.");
  for (const auto& [code, count] : counts) {
    families.Add({{"code", code}}, count);
  }
}

// Only in a region.
void AddRegion(Families& families, const engine::RegionStats& region) {
  families.Gauge("holdfast_region_domains_owned",
                 "Domains that this node's region owns, according to its log.",
                 region.domains_owned);
  families.Gauge("holdfast_region_domains_served", "Owned domains that this node is serving now.",
                 region.domains_served);
  families.Gauge("holdfast_region_domains_in_failsafe",
                 "Served domains that are in failsafe mode, in which only the promises of the "
                 "other regions keep them valid.",
                 region.domains_in_failsafe);
  families.Gauge("holdfast_region_validity_seconds",
                 "The time until the validity from the last renewal in the global tier runs out.",
                 static_cast<double>(region.validity_left.count()) * 1e-9);
  families.Gauge("holdfast_region_alarms",
                 "Active alarms. The command `holdfast region status` lists them.", region.alarms);
  families.Counter("holdfast_region_renewals_total", "Successful renewals in the global tier.",
                   region.renewals);
  families.Counter("holdfast_region_promotions_total",
                   "Domains that this node took over from an unresponsive region.",
                   region.promotions);
  families.Counter("holdfast_region_sent_abroad_total",
                   "Requests that were forwarded to another region.", region.forwarded);
  families.Counter("holdfast_region_answers_withheld_total",
                   "Responses that were withheld because their domain was no longer served here "
                   "when the command committed.",
                   region.answers_withheld);
}

void AddState(Families& families, const v1::GetStatusResponse& status,
              const engine::RunnerStats& stats) {
  families.Gauge("holdfast_resources",
                 "Resources that are held, waited for, in lock-delay, or kept in the history.",
                 status.resources());
  families.Gauge("holdfast_holds", "Holds of locks. A shared lock has one for each holder.",
                 status.holds());
  families.Gauge("holdfast_waiters", "Requests that are waiting in the queue of a lock.",
                 status.waiters());
  families.Gauge("holdfast_sessions", "Sessions that are open.", status.sessions());
  families.Gauge("holdfast_request_ids",
                 "Request IDs that the server remembers in order to recognize retries.",
                 status.request_ids());
  families.Gauge("holdfast_fencing_token", "The newest fencing token that was issued.",
                 status.fencing_token());
  families.Gauge("holdfast_expiry_lag_seconds",
                 "How long the oldest deadline that is due has been waiting to be processed.",
                 SecondsOf(status.expiry_lag()));
  families.Gauge(
      "holdfast_grants_blocked_seconds",
      "The remaining time of the longest block on new grants after a restore or recovery.",
      SecondsOf(status.grants_blocked_for()));
  families.Gauge("holdfast_state_time_seconds",
                 "The state time of the log, which is the clock that leases are measured on.",
                 SecondsOf(status.state_time()));
  families.Gauge("holdfast_state_time_lag_seconds",
                 "How far state time has fallen behind this machine's clock since the process "
                 "started. The lag is one tick plus the time lost in stalls of more than a second. "
                 "Leases lasted longer by this amount.",
                 static_cast<double>(stats.state_time_lag.count()) * 1e-9);
  families.Gauge("holdfast_uptime_seconds", "The time since this process started to serve.",
                 SecondsOf(status.uptime()));
  families.Open("holdfast_build_info", MetricType::Gauge,
                "The value is always 1, and the label has the version of the program.");
  families.Add({{"version", status.version()}}, 1);
}

// A front with several threads has a load for each, and those are next to each other.
template <typename Count>
void AddByFront(Families& families, const std::vector<FrontLoad>& fronts, Count count) {
  for (auto load = fronts.begin(); load != fronts.end();) {
    const std::string_view front = load->front;
    double sum = 0;
    for (; load != fronts.end() && load->front == front; ++load) {
      sum += static_cast<double>(count(*load));
    }
    families.Add({{"front", std::string(front)}}, sum);
  }
}

void AddFronts(Families& families, std::size_t watchers, const std::vector<FrontLoad>& fronts) {
  const auto by_front = [&](const char* name, const char* help,
                            std::size_t FrontCounters::*counter) {
    families.Open(name, MetricType::Gauge, help);
    AddByFront(families, fronts,
               [counter](const FrontLoad& load) { return load.counters.*counter; });
  };
  families.Gauge("holdfast_watchers", "Open subscriptions to changes, summed over all fronts.",
                 watchers);
  by_front("holdfast_front_open_calls", "Open calls of any kind. For RESP, it counts connections.",
           &FrontCounters::calls);
  by_front("holdfast_front_open_streams", "Open streams of operations.", &FrontCounters::streams);
  by_front("holdfast_front_open_watches", "Open watches and election observers.",
           &FrontCounters::watches);
  by_front("holdfast_front_engine_requests",
           "Requests that are waiting for a response from the engine, including those in the queue "
           "of a lock.",
           &FrontCounters::requests);
}

void AddRequests(Families& families, const std::vector<FrontLoad>& fronts) {
  std::vector<const RequestMeter*> meters;
  for (const FrontLoad& load : fronts) {
    meters.push_back(load.meter);
  }
  const RequestCounts counts = RequestMeter::Sum(meters);
  families.Open("holdfast_requests_total", MetricType::Counter,
                "Requests that got a response, by operation and outcome.");
  for (const RequestCounts::Outcome& outcome : counts.outcomes) {
    families.Add({{"verb", outcome.verb}, {"outcome", outcome.outcome}},
                 static_cast<double>(outcome.count));
  }
  families.Open("holdfast_request_duration_seconds", MetricType::Histogram,
                "The time from the arrival of a request at its front until its response. Requests "
                "that waited in the queue of a lock are not included.");
  for (const RequestCounts::Latency& latency : counts.latencies) {
    families.Add({{"verb", latency.verb}}, latency.seconds);
  }
  families.Histogram("holdfast_wait_duration_seconds",
                     "The time from arrival until response for acquires and campaigns that waited "
                     "in the queue of a lock, whatever their outcome.",
                     counts.wait_seconds);
  families.Open("holdfast_token_checks_total", MetricType::Counter,
                "Fencing tokens that were checked, by verdict.");
  for (std::size_t verdict = 1; verdict < counts.token_checks.size(); ++verdict) {
    families.Add({{"verdict", core::TokenVerdictName(static_cast<core::TokenVerdict>(verdict))}},
                 static_cast<double>(counts.token_checks[verdict]));
  }
  families.Open("holdfast_front_denied_total", MetricType::Counter,
                "Calls that were rejected as unauthenticated or not permitted.");
  AddByFront(families, fronts, [](const FrontLoad& load) { return load.meter->denied(); });
  families.Open(
      "holdfast_front_turned_away_total", MetricType::Counter,
      "Calls, or RESP connections, that were rejected at max_calls or to keep room for renewals.");
  AddByFront(families, fronts, [](const FrontLoad& load) { return load.meter->turned_away(); });
}

void AddLeases(Families& families, const Telemetry& telemetry) {
  using core::Cause;
  const TelemetryCounts counts = telemetry.Counts();
  ByCause(families, "holdfast_grants_total",
          "Leases that were granted, either immediately or from the queue of a lock.",
          counts.grants, {Cause::kAcquired, Cause::kHandedOver});
  families.Counter("holdfast_shared_grants_total",
                   "The grants of holdfast_grants_total that were in shared mode.",
                   counts.shared_grants);
  families.Gauge("holdfast_shared_holds", "The holds of holdfast_holds that are in shared mode.",
                 counts.shared_holds);
  ByCause(families, "holdfast_leases_ended_total", "Leases that ended, by cause.",
          counts.leases_ended,
          {Cause::kReleased, Cause::kExpired, Cause::kSessionClosed, Cause::kSessionExpired,
           Cause::kBroken, Cause::kUnconfirmed, Cause::kCancelled});
  families.Histogram("holdfast_lease_overrun_seconds",
                     "How long after its deadline an expired lease actually ended, in state time. "
                     "This is at most one tick plus the grace period of a restart and any backlog. "
                     "In real time, add the growth of holdfast_state_time_lag_seconds.",
                     counts.lease_overrun_seconds);
  families.Counter("holdfast_revocations_total", "Leases that an administrator broke.",
                   counts.revocations);
  families.Counter("holdfast_waits_total", "Requests that entered the queue of a lock.",
                   counts.waits);
  ByCause(families, "holdfast_waiters_left_total",
          "Waiters that left the queue of a lock without a grant, by cause.", counts.waiters_left,
          {Cause::kCancelled, Cause::kWaitTimedOut, Cause::kDetachedTooLong, Cause::kSessionClosed,
           Cause::kSessionExpired});
  families.Counter("holdfast_sessions_opened_total", "Sessions that were opened.",
                   counts.sessions_opened);
  ByCause(families, "holdfast_sessions_ended_total", "Sessions that ended, by cause.",
          counts.sessions_ended, {Cause::kSessionClosed, Cause::kSessionExpired});
  ByCause(families, "holdfast_renewals_failed_total",
          "Lease renewals that were rejected, by cause.", counts.renewals_failed,
          {Cause::kReleased, Cause::kExpired, Cause::kSessionExpired, Cause::kBroken,
           Cause::kUnconfirmed, Cause::kNeverHeld, Cause::kHoldLimit, Cause::kRevoking});
  ByCause(families, "holdfast_keepalives_failed_total",
          "Keepalives that were rejected because the session had ended or was unknown, by cause.",
          counts.keepalives_failed,
          {Cause::kSessionClosed, Cause::kSessionExpired, Cause::kNeverHeld});
  families.Counter("holdfast_short_ttl_grants_total",
                   "Grants whose TTL was below the recommended minimum.", counts.short_ttl_grants);
  families.Counter("holdfast_redis_locks_without_expiry_total",
                   "Locks that Redis clients took without an expiry. They end after 24 hours, "
                   "unless the namespace allows endless locks.",
                   counts.keys_without_expiry);
  telemetry.redis_refusals().AddMetric("holdfast_redis_refusals_total", families);
  families.Open("holdfast_kubernetes_lease_writes_total", MetricType::Counter,
                "Writes and deletions of Kubernetes Leases, by result.");
  for (std::size_t i = 0; i < counts.lease_writes.size(); ++i) {
    families.Add({{"result", core::LeaseResultName(static_cast<core::LeaseResult>(i + 1))}},
                 static_cast<double>(counts.lease_writes[i]));
  }
  families.Gauge("holdfast_recommended_ttl_min_seconds",
                 "The recommended minimum TTL, which is computed from the ttl settings.",
                 static_cast<double>(telemetry.recommended_ttl_min().count()) * 1e-9);
  tls::AddCertificateMetrics(families, telemetry.options().certificates);
  if (const std::optional<MachineHealth> health = telemetry.machine_health()) {
    families.Gauge("holdfast_disk_free_bytes", "The free space on the disk of the data directory.",
                   static_cast<double>(health->disk_free_bytes));
    families.Counter("holdfast_audit_dropped_total",
                     "Audit records that were lost to a full queue or disk.",
                     health->audit_dropped);
  }
}

}  // namespace

std::string MetricsText(const MetricsSources& sources) {
  Families families;
  AddRequests(families, sources.fronts);
  AddLeases(families, sources.telemetry);
  sources.telemetry.central().AddMetrics(families, sources.may_see_pool);
  AddLog(families, sources.status, sources.stats);
  AddCluster(families, sources.stats);
  AddAlarmCounts(families, sources.status);
  if (sources.stats.region.has_value()) {
    AddRegion(families, *sources.stats.region);
  }
  AddState(families, sources.status, sources.stats);
  AddFronts(families, sources.watchers, sources.fronts);
  return families.Text();
}

}  // namespace holdfast::observe
