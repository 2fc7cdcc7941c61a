# For `promtool test rules`: rules about one server, embedded or of a cluster. Each fires when it should
# and is silent when it should be. A value that falls back is a process that has begun anew.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: one server is down, another is restarted for an upgrade, a third one crashes every two minutes
    input_series:
      - {series: 'up{job="holdfast",instance="a0"}', values: '1x5 0x20'}
      - {series: 'up{job="holdfast",instance="a1"}', values: '1x5 0 1x20'}
      - {series: 'up{job="other",instance="x"}', values: '0x25'}
      - {series: 'holdfast_uptime_seconds{job="holdfast",instance="a1"}', values: '900+60x5 stale 30+60x20'}
      - {series: 'holdfast_uptime_seconds{job="holdfast",instance="a2"}', values: '20 80 20 80 20 80 20 80 20 80 20+60x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: HoldfastDown, exp_alerts: []}
      - eval_time: 10m
        alertname: HoldfastDown
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0}, exp_annotations: {summary: "Holdfast at a0 is not responding.", description: "Check whether the process is running, and read its log. See docs/operating/alerts.md#holdfastdown"}}]
      - eval_time: 10m
        alertname: HoldfastRestarts
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a2}, exp_annotations: {summary: "a2 has restarted 5 times in 15 minutes.", description: "Its log or the kernel log says why it exited. See docs/operating/alerts.md#holdfastrestarts"}}]
      - {eval_time: 25m, alertname: HoldfastRestarts, exp_alerts: []}

  - interval: 1m
    name: a log that cannot be written, of a server and of a leader; a node that joins is no reason to page
    input_series:
      - {series: 'holdfast_accepting_writes{job="holdfast",instance="single"}', values: '1x5 0x10 1x5'}
      - {series: 'holdfast_node_leads{job="holdfast",instance="single"}', values: '1x20'}
      - {series: 'holdfast_accepting_writes{job="holdfast",cluster="a",instance="a0"}', values: '1x5 0x10 1x5'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a0"}', values: '1x20'}
      - {series: 'holdfast_accepting_writes{job="holdfast",cluster="a",instance="a1"}', values: '0x20'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a1"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HoldfastNotAcceptingWrites, exp_alerts: []}
      - eval_time: 10m
        alertname: HoldfastNotAcceptingWrites
        exp_alerts:
          - exp_labels: {severity: page, job: holdfast, instance: single}
            exp_annotations: {summary: "single cannot write its log and rejects all changes.", description: "Check its disk, or in a cluster its connection to etcd. See docs/operating/alerts.md#holdfastnotacceptingwrites"}
          - exp_labels: {severity: page, job: holdfast, cluster: a, instance: a0}
            exp_annotations: {summary: "a0 cannot write its log and rejects all changes.", description: "Check its disk, or in a cluster its connection to etcd. See docs/operating/alerts.md#holdfastnotacceptingwrites"}
      - {eval_time: 20m, alertname: HoldfastNotAcceptingWrites, exp_alerts: []}

  - interval: 1m
    name: grants are blocked after a recovery; a node that joins passes through an old one
    input_series:
      - {series: 'holdfast_grants_blocked_seconds{job="holdfast",instance="a0"}', values: '0x5 600-60x10 0x10'}
      - {series: 'holdfast_grants_blocked_seconds{job="holdfast",instance="a1"}', values: '0x5 3600 0x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: HoldfastGrantsBlocked, exp_alerts: []}
      - eval_time: 8m
        alertname: HoldfastGrantsBlocked
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0}, exp_annotations: {summary: "New grants are blocked for another 8m 0s after a restore or recovery.", description: "Run holdfast namespace blocks for the details. See docs/operating/alerts.md#holdfastgrantsblocked"}}]
      - {eval_time: 20m, alertname: HoldfastGrantsBlocked, exp_alerts: []}

  - interval: 1m
    name: the first INTERNAL of a process that then ends, and the first one of a process after many of another
    input_series:
      - {series: 'holdfast_requests_total{job="holdfast",instance="a0",verb="renew",outcome="INTERNAL"}', values: '_x75 1x3 stale _x200'}
      - {series: 'holdfast_requests_total{job="holdfast",instance="a1",verb="renew",outcome="INTERNAL"}', values: '7x90 stale _x20 1x100'}
    alert_rule_test:
      - {eval_time: 75m, alertname: HoldfastDefect, exp_alerts: []}
      - eval_time: 90m
        alertname: HoldfastDefect
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "a0 has returned INTERNAL or UNKNOWN_OUTCOME.", description: "This may be a bug. Read the log from that time. See docs/operating/alerts.md#holdfastdefect"}}]
      - eval_time: 150m
        alertname: HoldfastDefect
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a1}, exp_annotations: {summary: "a1 has returned INTERNAL or UNKNOWN_OUTCOME.", description: "This may be a bug. Read the log from that time. See docs/operating/alerts.md#holdfastdefect"}}]
      - {eval_time: 200m, alertname: HoldfastDefect, exp_alerts: []}

  - interval: 1m
    name: outcomes that stay unknown at two takeovers, and at any time
    input_series:
      - {series: 'holdfast_requests_total{job="holdfast",instance="a0",verb="acquire",outcome="UNKNOWN_OUTCOME"}', values: '_x5 3x14 9x40'}
      - {series: 'holdfast_requests_total{job="holdfast",instance="a1",verb="acquire",outcome="UNKNOWN_OUTCOME"}', values: '_x5 1+1x14 1+1x15 16x24'}
    alert_rule_test:
      - eval_time: 30m
        alertname: HoldfastDefect
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a1}, exp_annotations: {summary: "a1 has returned INTERNAL or UNKNOWN_OUTCOME.", description: "This may be a bug. Read the log from that time. See docs/operating/alerts.md#holdfastdefect"}}]
      - {eval_time: 50m, alertname: HoldfastDefect, exp_alerts: []}

  - interval: 1m
    name: a queue and a front that are full, over a restart; a single refusal wakes nobody
    input_series:
      - {series: 'holdfast_overloaded_total{job="holdfast",instance="a0"}', values: '0x5 60+60x10 60+60x10 660x20'}
      - {series: 'holdfast_overloaded_total{job="holdfast",instance="a1"}', values: '0x5 1x40'}
      - {series: 'holdfast_front_turned_away_total{job="holdfast",instance="a0",front="http"}', values: '0x5 60+60x10 60+60x10 660x20'}
      - {series: 'holdfast_front_turned_away_total{job="holdfast",instance="a0",front="grpc"}', values: '0x5 1x40'}
      - {series: 'holdfast_queue_depth{job="holdfast",instance="a0"}', values: '0x5 12000x20 9000x20'}
      - {series: 'holdfast_queue_depth{job="holdfast",instance="a1"}', values: '0x5 12000 0x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastOverloaded, exp_alerts: []}
      - eval_time: 20m
        alertname: HoldfastOverloaded
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0}, exp_annotations: {summary: "The request queue is full, and 1 requests per second are rejected.", description: "Check disk latency and CPU, and run holdfast top. See docs/operating/alerts.md#holdfastoverloaded"}}]
      - {eval_time: 40m, alertname: HoldfastOverloaded, exp_alerts: []}
      - eval_time: 20m
        alertname: HoldfastTurnedAway
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, front: http}, exp_annotations: {summary: "The http listener is full and rejects new calls or waiters.", description: "Look for a client that leaks connections. See docs/operating/alerts.md#holdfastturnedaway"}}]
      - {eval_time: 40m, alertname: HoldfastTurnedAway, exp_alerts: []}
      - eval_time: 20m
        alertname: HoldfastQueueDeep
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "12k operations are waiting to be written to the log.", description: "The server is close to overload. See docs/operating/alerts.md#holdfastqueuedeep"}}]
      - {eval_time: 40m, alertname: HoldfastQueueDeep, exp_alerts: []}

  - interval: 1m
    name: acquires that are slow; those of an idle server have no p99
    input_series:
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire",le="0.25"}', values: '0x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire",le="0.5"}', values: '0+100x10 0+100x10 1000x20'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire",le="+Inf"}', values: '0+100x10 0+100x10 1000x20'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a1",verb="acquire",le="0.25"}', values: '5x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a1",verb="acquire",le="+Inf"}', values: '9x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HoldfastSlowAcquires
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "The p99 latency of acquires that do not wait is 497.5ms.", description: "Compare the commit and sync durations. See docs/operating/alerts.md#holdfastslowacquires"}}]
      - {eval_time: 40m, alertname: HoldfastSlowAcquires, exp_alerts: []}

  - interval: 1m
    name: shared acquires that are slow
    input_series:
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire_shared",le="0.25"}', values: '0x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire_shared",le="0.5"}', values: '0+100x10 0+100x10 1000x20'}
      - {series: 'holdfast_request_duration_seconds_bucket{job="holdfast",instance="a0",verb="acquire_shared",le="+Inf"}', values: '0+100x10 0+100x10 1000x20'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HoldfastSlowAcquires
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "The p99 latency of acquires that do not wait is 497.5ms.", description: "Compare the commit and sync durations. See docs/operating/alerts.md#holdfastslowacquires"}}]
      - {eval_time: 40m, alertname: HoldfastSlowAcquires, exp_alerts: []}

  - interval: 1m
    name: a slow disk of a server, and a slow etcd of a node, which syncs nothing itself
    input_series:
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x40'}
      - {series: 'holdfast_journal_sync_duration_seconds_bucket{job="holdfast",instance="single",le="0.1"}', values: '0x40'}
      - {series: 'holdfast_journal_sync_duration_seconds_bucket{job="holdfast",instance="single",le="0.25"}', values: '0+100x20 2000x20'}
      - {series: 'holdfast_journal_sync_duration_seconds_bucket{job="holdfast",instance="single",le="+Inf"}', values: '0+100x20 2000x20'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '2147483648x40'}
      - {series: 'holdfast_journal_sync_duration_seconds_bucket{job="holdfast",cluster="a",instance="a0",le="0.1"}', values: '0x40'}
      - {series: 'holdfast_journal_sync_duration_seconds_bucket{job="holdfast",cluster="a",instance="a0",le="+Inf"}', values: '0x40'}
      - {series: 'holdfast_commit_duration_seconds_bucket{job="holdfast",cluster="a",instance="a0",le="0.1"}', values: '0x40'}
      - {series: 'holdfast_commit_duration_seconds_bucket{job="holdfast",cluster="a",instance="a0",le="0.25"}', values: '0+100x20 2000x20'}
      - {series: 'holdfast_commit_duration_seconds_bucket{job="holdfast",cluster="a",instance="a0",le="+Inf"}', values: '0+100x20 2000x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoldfastSlowSyncs
        exp_alerts:
          - exp_labels: {severity: ticket, job: holdfast, instance: single}
            exp_annotations: {summary: "The p99 latency of durable writes is 248.5ms.", description: "The disk or etcd is slow. See docs/operating/alerts.md#holdfastslowsyncs"}
          - exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}
            exp_annotations: {summary: "The p99 latency of durable writes is 248.5ms.", description: "The disk or etcd is slow. See docs/operating/alerts.md#holdfastslowsyncs"}
      - {eval_time: 40m, alertname: HoldfastSlowSyncs, exp_alerts: []}

  - interval: 1m
    name: holders that come too late, over a restart; leases that run out, many and few
    input_series:
      - {series: 'holdfast_renewals_failed_total{job="holdfast",instance="a0",cause="EXPIRED"}', values: '0+1x20 0+1x20 20x40'}
      - {series: 'holdfast_renewals_failed_total{job="holdfast",instance="a0",cause="RELEASED"}', values: '0+1x80'}
      - {series: 'holdfast_keepalives_failed_total{job="holdfast",instance="a0",cause="SESSION_EXPIRED"}', values: '0x80'}
      - {series: 'holdfast_renewals_failed_total{job="holdfast",instance="a1",cause="EXPIRED"}', values: '3x80'}
      - {series: 'holdfast_keepalives_failed_total{job="holdfast",instance="a1",cause="SESSION_EXPIRED"}', values: '3x80'}
      - {series: 'holdfast_leases_ended_total{job="holdfast",instance="a0",cause="RELEASED"}', values: '0+8x80'}
      - {series: 'holdfast_leases_ended_total{job="holdfast",instance="a0",cause="EXPIRED"}', values: '0+2x20 0+2x20 40x40'}
      - {series: 'holdfast_leases_ended_total{job="holdfast",instance="a1",cause="RELEASED"}', values: '0+98x80'}
      - {series: 'holdfast_leases_ended_total{job="holdfast",instance="a1",cause="EXPIRED"}', values: '0+2x80'}
    alert_rule_test:
      - eval_time: 35m
        alertname: HoldfastHoldersLoseLeases
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Running holders are losing leases because they renew too late.", description: "Two clients may have worked under the same lock. See docs/operating/alerts.md#holdfastholdersloseleases"}}]
      - {eval_time: 70m, alertname: HoldfastHoldersLoseLeases, exp_alerts: []}
      - eval_time: 35m
        alertname: HoldfastLeasesExpire
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "More than 10% of leases expire instead of being released.", description: "Workers crash or do not release their locks. See docs/operating/alerts.md#holdfastleasesexpire"}}]
      - {eval_time: 70m, alertname: HoldfastLeasesExpire, exp_alerts: []}

  - interval: 1m
    name: a server stalls soon after a restart; the lag of a day ago is no news
    input_series:
      - {series: 'holdfast_state_time_lag_seconds{job="holdfast",instance="a0"}', values: '100.1x20 0.1x2 7.1x30'}
      - {series: 'holdfast_state_time_lag_seconds{job="holdfast",instance="a1"}', values: '100.1x20 0.1x30'}
    alert_rule_test:
      - {eval_time: 15m, alertname: HoldfastStateTimeLost, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastStateTimeLost
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "The server stalled, which extended leases by 7s.", description: "Locks are safe, but they are handed over late. See docs/operating/alerts.md#holdfaststatetimelost"}}]
      - {eval_time: 40m, alertname: HoldfastStateTimeLost, exp_alerts: []}

  - interval: 1m
    name: what is due is processed late
    input_series:
      - {series: 'holdfast_expiry_lag_seconds{job="holdfast",instance="a0"}', values: '0x5 8x10 0x30'}
      - {series: 'holdfast_expiry_lag_seconds{job="holdfast",instance="a1"}', values: '0x5 8 0x40'}
      - {series: 'holdfast_lease_overrun_seconds_bucket{job="holdfast",instance="a0",le="20"}', values: '0x45'}
      - {series: 'holdfast_lease_overrun_seconds_bucket{job="holdfast",instance="a0",le="30"}', values: '0+10x20 200x25'}
      - {series: 'holdfast_lease_overrun_seconds_bucket{job="holdfast",instance="a0",le="+Inf"}', values: '0+10x20 200x25'}
      - {series: 'holdfast_lease_overrun_seconds_bucket{job="holdfast",instance="a1",le="20"}', values: '0+10x45'}
      - {series: 'holdfast_lease_overrun_seconds_bucket{job="holdfast",instance="a1",le="+Inf"}', values: '0+10x45'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HoldfastExpiryLags
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Expired leases are processed 8s late.", description: "Many leases have expired at once, or the disk is slow. See docs/operating/alerts.md#holdfastexpirylags"}}]
      - {eval_time: 20m, alertname: HoldfastExpiryLags, exp_alerts: []}
      - eval_time: 15m
        alertname: HoldfastLeaseOverrun
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Expired leases end 29.9s after their deadline.", description: "Look for stalls and for a backlog of expiries. See docs/operating/alerts.md#holdfastleaseoverrun"}}]
      - {eval_time: 40m, alertname: HoldfastLeaseOverrun, exp_alerts: []}

  - interval: 1m
    name: refusals, old tokens, short ttls and wrong credentials, once each and over a restart
    input_series:
      - {series: 'holdfast_requests_total{job="holdfast",instance="a0",verb="acquire",outcome="QUEUE_FULL"}', values: '9x20 4x80'}
      - {series: 'holdfast_requests_total{job="holdfast",instance="a0",verb="acquire",outcome="HELD"}', values: '0+9x100'}
      - {series: 'holdfast_token_checks_total{job="holdfast",instance="a0",verdict="OLD"}', values: '9x20 4x80'}
      - {series: 'holdfast_token_checks_total{job="holdfast",instance="a0",verdict="CURRENT"}', values: '0+9x100'}
      - {series: 'holdfast_short_ttl_grants_total{job="holdfast",instance="a0"}', values: '9x20 4x80'}
      - {series: 'holdfast_front_denied_total{job="holdfast",instance="a0",front="grpc"}', values: '0+60x15 0+60x15 900x70'}
      - {series: 'holdfast_front_denied_total{job="holdfast",instance="a0",front="http"}', values: '9x20 4x80'}
    alert_rule_test:
      - {eval_time: 15m, alertname: HoldfastLimitsReached, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastLimitsReached
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, outcome: QUEUE_FULL}, exp_annotations: {summary: "Requests are rejected with QUEUE_FULL.", description: "Look for leaked sessions or locks, or raise the limit. See docs/operating/alerts.md#holdfastlimitsreached"}}]
      - {eval_time: 15m, alertname: HoldfastOldTokens, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastOldTokens
        exp_alerts: [{exp_labels: {severity: info, job: holdfast, instance: a0}, exp_annotations: {summary: "A client is using a fencing token that is not the current holder's.", description: "The token check has rejected it. See docs/operating/alerts.md#holdfastoldtokens"}}]
      - {eval_time: 15m, alertname: HoldfastShortTtls, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastShortTtls
        exp_alerts: [{exp_labels: {severity: info, job: holdfast, instance: a0}, exp_annotations: {summary: "Leases are granted with a TTL below the recommended minimum.", description: "The server's log names the namespace and the resource. See docs/operating/alerts.md#holdfastshortttls"}}]
      - {eval_time: 95m, alertname: HoldfastShortTtls, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastDenied
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, front: grpc}, exp_annotations: {summary: "The grpc listener is rejecting requests as unauthenticated or not permitted.", description: "The audit log has the details. See docs/operating/alerts.md#holdfastdenied"}}]
      - {eval_time: 60m, alertname: HoldfastDenied, exp_alerts: []}

  - interval: 1m
    name: a disk, a backup, a CA and a guard are each in trouble for a while
    input_series:
      - {series: 'holdfast_alarms{instance="a0",code="DISK_LOW"}', values: '0x5 1x30 0x30'}
      - {series: 'holdfast_alarms{instance="a0",code="BACKUP_OVERDUE"}', values: '0x5 1x30 0x30'}
      - {series: 'holdfast_alarms{instance="a0",code="CERTIFICATE_EXPIRING"}', values: '0x5 1x30 0x30'}
      - {series: 'holdfast_guard_locks{instance="g"}', values: '80x5 81x30 10x30'}
      - {series: 'holdfast_guard_locks_max{instance="g"}', values: '100x67'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HoldfastDiskLow, exp_alerts: []}
      - eval_time: 30m
        alertname: HoldfastDiskLow
        exp_alerts: [{exp_labels: {severity: page, instance: a0, code: DISK_LOW}, exp_annotations: {summary: "a0 reports a disk that is filling up, or lost audit records (DISK_LOW).", description: "Run holdfast doctor, which names the machine and the time that is left. Enlarge the disk or free space. See docs/operating/alerts.md#holdfastdisklow"}}]
      - {eval_time: 50m, alertname: HoldfastDiskLow, exp_alerts: []}
      - {eval_time: 5m, alertname: HoldfastBackupOverdue, exp_alerts: []}
      - eval_time: 30m
        alertname: HoldfastBackupOverdue
        exp_alerts: [{exp_labels: {severity: ticket, instance: a0, code: BACKUP_OVERDUE}, exp_annotations: {summary: "a0 reports that a scheduled backup was not taken or not copied.", description: "Run holdfast doctor, which names the machine. Its log has the error. See docs/operating/alerts.md#holdfastbackupoverdue"}}]
      - {eval_time: 50m, alertname: HoldfastBackupOverdue, exp_alerts: []}
      - {eval_time: 5m, alertname: HoldfastCertificateAlarm, exp_alerts: []}
      - eval_time: 30m
        alertname: HoldfastCertificateAlarm
        exp_alerts: [{exp_labels: {severity: ticket, instance: a0, code: CERTIFICATE_EXPIRING}, exp_annotations: {summary: "a0 reports a certificate or CA that expires within 30 days.", description: "Run holdfast doctor, which names the file and the command that replaces it. See docs/operating/alerts.md#holdfastcertificatealarm"}}]
      - {eval_time: 50m, alertname: HoldfastCertificateAlarm, exp_alerts: []}
      - {eval_time: 5m, alertname: HoldfastGuardFilling, exp_alerts: []}
      - eval_time: 30m
        alertname: HoldfastGuardFilling
        exp_alerts: [{exp_labels: {severity: ticket, instance: g}, exp_annotations: {summary: "The guard g has stored more than 80% of the locks that it allows.", description: "Raise --max-locks, or map more paths to one lock with --route. See docs/operating/alerts.md#holdfastguardfilling"}}]
      - {eval_time: 50m, alertname: HoldfastGuardFilling, exp_alerts: []}
