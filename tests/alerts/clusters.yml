# For `promtool test rules`: rules about a replicated cluster, beside another one and an embedded server in
# the same Prometheus.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: a cluster whose nodes have all ended, beside one that is well; without labels, an embedded server beside it
    input_series:
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a0"}', values: '1x10 stale'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a1"}', values: '0x10 stale'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '2147483648x10 stale'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a1"}', values: '2147483648x10 stale'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="b",instance="b0"}', values: '1x30 0x30'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="b",instance="b1"}', values: '0x30 1x30'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="b",instance="b0"}', values: '2147483648x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="b",instance="b1"}', values: '2147483648x60'}
      - {series: 'holdfast_node_leads{job="holdfast",instance="c0"}', values: '0x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="c0"}', values: '2147483648x60'}
      - {series: 'holdfast_node_leads{job="holdfast",instance="single"}', values: '1x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 50m
        alertname: HoldfastNoLeader
        exp_alerts:
          - {exp_labels: {severity: page, cluster: a}, exp_annotations: {summary: "The cluster has no leader and grants nothing.", description: "Check etcd, and run holdfast status on each node. See docs/operating/alerts.md#holdfastnoleader"}}
          - {exp_labels: {severity: page}, exp_annotations: {summary: "The cluster has no leader and grants nothing.", description: "Check etcd, and run holdfast status on each node. See docs/operating/alerts.md#holdfastnoleader"}}

  - interval: 1m
    name: an embedded server that has ended is down, and no cluster without a leader
    input_series:
      - {series: 'holdfast_node_leads{job="holdfast",instance="single"}', values: '1x10 stale'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x10 stale'}
    alert_rule_test:
      - {eval_time: 20m, alertname: HoldfastNoLeader, exp_alerts: []}

  - interval: 1m
    name: the leadership of one cluster moves between nodes that end, that of another one at an upgrade
    input_series:
      - {series: 'holdfast_epoch{job="holdfast",cluster="a",instance="a0"}', values: '4x10 5 5 stale _ 6 7 7 stale 9 9x60'}
      - {series: 'holdfast_epoch{job="holdfast",cluster="a",instance="a1"}', values: '4x10 5 5 6 6 stale _ 7 8 9 9x60'}
      - {series: 'holdfast_epoch{job="holdfast",cluster="b",instance="b0"}', values: '4x10 5 5 6 6 7 7x60'}
      - {series: 'holdfast_epoch{job="holdfast",instance="single"}', values: '1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 20x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '2147483648x80'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a1"}', values: '2147483648x80'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="b",instance="b0"}', values: '2147483648x80'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 22m
        alertname: HoldfastTakeovers
        exp_alerts: [{exp_labels: {severity: ticket, cluster: a}, exp_annotations: {summary: "The leader has changed 5 times in 15 minutes.", description: "Check etcd's latency and the CPU of the nodes. See docs/operating/alerts.md#holdfasttakeovers"}}]
      - {eval_time: 60m, alertname: HoldfastTakeovers, exp_alerts: []}

  - interval: 1m
    name: a node was removed on purpose, and another cluster misses one from the first day on
    input_series:
      - {series: 'holdfast_nodes_alive{job="holdfast",cluster="a",instance="a0"}', values: '3x30 2x60'}
      - {series: 'holdfast_nodes_expected{job="holdfast",cluster="a",instance="a0"}', values: '3x40 2x50'}
      - {series: 'holdfast_nodes_alive{job="holdfast",cluster="b",instance="b0"}', values: '2x60 3x30'}
      - {series: 'holdfast_nodes_expected{job="holdfast",cluster="b",instance="b0"}', values: '3x90'}
      - {series: 'holdfast_nodes_alive{job="holdfast",instance="single"}', values: '1x90'}
    alert_rule_test:
      - eval_time: 28m
        alertname: HoldfastNodeMissing
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: b, instance: b0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}]
      - eval_time: 38m
        alertname: HoldfastNodeMissing
        exp_alerts:
          - {exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}
          - {exp_labels: {severity: ticket, job: holdfast, cluster: b, instance: b0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}
      - {eval_time: 80m, alertname: HoldfastNodeMissing, exp_alerts: []}

  - interval: 1m
    name: a node that failed
    input_series:
      - {series: 'holdfast_node_failed{job="holdfast",cluster="a",instance="a0"}', values: '0x5 1x10 0x10'}
      - {series: 'holdfast_node_failed{job="holdfast",cluster="a",instance="a1"}', values: '0x25'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HoldfastNodeFailed
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "A node has found an inconsistency and rejects all requests.", description: "Its log and holdfast status give the reason. See docs/operating/alerts.md#holdfastnodefailed"}}]
      - {eval_time: 20m, alertname: HoldfastNodeFailed, exp_alerts: []}

  - interval: 1m
    name: etcd fills and is freed; an embedded server has none
    input_series:
      - {series: 'holdfast_etcd_db_bytes{job="holdfast",cluster="a",instance="a0"}', values: '1073741824x5 1879048192x10 1073741824x10'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '2147483648x25'}
      - {series: 'holdfast_etcd_full{job="holdfast",cluster="a",instance="a0"}', values: '0x10 1x5 0x10'}
      - {series: 'holdfast_etcd_db_bytes{job="holdfast",instance="single"}', values: '0x25'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x25'}
      - {series: 'holdfast_etcd_full{job="holdfast",instance="single"}', values: '0x25'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HoldfastEtcdFilling
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "An etcd member uses 1.75GiB, which is more than 80% of its space quota.", description: "Compact and defragment etcd, or raise its quota. See docs/operating/alerts.md#holdfastetcdfilling"}}]
      - {eval_time: 25m, alertname: HoldfastEtcdFilling, exp_alerts: []}
      - {eval_time: 10m, alertname: HoldfastEtcdFull, exp_alerts: []}
      - eval_time: 13m
        alertname: HoldfastEtcdFull
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "etcd is nearly full, so no new locks are granted.", description: "Free space in etcd immediately. See docs/operating/alerts.md#holdfastetcdfull"}}]
      - {eval_time: 25m, alertname: HoldfastEtcdFull, exp_alerts: []}

  - interval: 1m
    name: the log of a cluster stands still for half a minute; a standby is behind for good, another one for a moment
    input_series:
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '2147483648x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a1"}', values: '2147483648x60'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a2"}', values: '2147483648x60'}
      - {series: 'holdfast_state_time_lag_seconds{job="holdfast",cluster="a",instance="a0"}', values: '0x60'}
      - {series: 'holdfast_shadow_lag_entries{job="holdfast",cluster="a",instance="a1"}', values: '0x60'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a0"}', values: '1x60'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a1"}', values: '0x60'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a2"}', values: '0x60'}
      - {series: 'holdfast_state_time_seconds{job="holdfast",cluster="a",instance="a0"}', values: '5000+60x20 6230+60x39'}
      - {series: 'holdfast_state_time_seconds{job="holdfast",cluster="a",instance="a1"}', values: '5000+60x20 6210+30x39'}
      - {series: 'holdfast_state_time_seconds{job="holdfast",cluster="a",instance="a2"}', values: '5000+60x20 6200x3 6470+60x36'}
    alert_rule_test:
      - {eval_time: 20m, alertname: HoldfastStateTimeLost, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastStateTimeLost
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "The server stalled, which extended leases by 30s.", description: "Locks are safe, but they are handed over late. See docs/operating/alerts.md#holdfaststatetimelost"}}]
      - {eval_time: 40m, alertname: HoldfastStateTimeLost, exp_alerts: []}
      - {eval_time: 20m, alertname: HoldfastShadowBehind, exp_alerts: []}
      - eval_time: 50m
        alertname: HoldfastShadowBehind
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a1}, exp_annotations: {summary: "The copy of the state on a1 is not keeping up with the log.", description: "Snapshots are late, and a standby in this state cannot take over. See docs/operating/alerts.md#holdfastshadowbehind"}}]

  - interval: 1m
    name: nobody leads and the log stands still, which is no fault of a standby; the shadow of an embedded server is behind
    input_series:
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a1"}', values: '0x60'}
      - {series: 'holdfast_state_time_seconds{job="holdfast",cluster="a",instance="a1"}', values: '5000+60x5 5300x55'}
      - {series: 'holdfast_shadow_lag_entries{job="holdfast",instance="single"}', values: '60000x30 100x30'}
      - {series: 'holdfast_shadow_lag_entries{job="holdfast",instance="other"}', values: '100x10 60000x5 100x45'}
    alert_rule_test:
      - eval_time: 25m
        alertname: HoldfastShadowBehind
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: single}, exp_annotations: {summary: "The copy of the state on single is not keeping up with the log.", description: "Snapshots are late, and a standby in this state cannot take over. See docs/operating/alerts.md#holdfastshadowbehind"}}]
      - {eval_time: 50m, alertname: HoldfastShadowBehind, exp_alerts: []}

  - interval: 10m
    name: the leader of one cluster writes and its standby makes the snapshots; nobody does in another one, nor in one of two servers
    input_series:
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a0"}', values: '8589934592x40'}
      - {series: 'holdfast_journal_bytes_total{job="holdfast",cluster="a",instance="a0"}', values: '0+100000000x40'}
      - {series: 'holdfast_snapshots_total{job="holdfast",cluster="a",instance="a0"}', values: '0x40'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="a",instance="a1"}', values: '8589934592x40'}
      - {series: 'holdfast_journal_bytes_total{job="holdfast",cluster="a",instance="a1"}', values: '0x40'}
      - {series: 'holdfast_snapshots_total{job="holdfast",cluster="a",instance="a1"}', values: '0+1x20 0+1x20'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",cluster="b",instance="b0"}', values: '8589934592x40'}
      - {series: 'holdfast_journal_bytes_total{job="holdfast",cluster="b",instance="b0"}', values: '0+100000000x20 0+100000000x20'}
      - {series: 'holdfast_snapshots_total{job="holdfast",cluster="b",instance="b0"}', values: '5x20 0x20'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="single"}', values: '0x40'}
      - {series: 'holdfast_journal_bytes_total{job="holdfast",instance="single"}', values: '0+100000000x40'}
      - {series: 'holdfast_snapshots_total{job="holdfast",instance="single"}', values: '0x40'}
      - {series: 'holdfast_etcd_quota_bytes{job="holdfast",instance="other"}', values: '0x40'}
      - {series: 'holdfast_journal_bytes_total{job="holdfast",instance="other"}', values: '0+100000000x40'}
      - {series: 'holdfast_snapshots_total{job="holdfast",instance="other"}', values: '0+1x40'}
    alert_rule_test:
      - {eval_time: 1h, alertname: HoldfastNoSnapshots, exp_alerts: []}
      - eval_time: 400m
        alertname: HoldfastNoSnapshots
        exp_alerts:
          - {exp_labels: {severity: ticket, job: holdfast, cluster: b, instance: b0}, exp_annotations: {summary: "The log is growing, but no snapshot was written in six hours.", description: "Search the server's log for snapshot errors. See docs/operating/alerts.md#holdfastnosnapshots"}}
          - {exp_labels: {severity: ticket, job: holdfast, instance: single}, exp_annotations: {summary: "The log is growing, but no snapshot was written in six hours.", description: "Search the server's log for snapshot errors. See docs/operating/alerts.md#holdfastnosnapshots"}}

  - interval: 1m
    name: a node raises each alarm that has a rule, and clears it again
    input_series:
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="ETCD_ENDPOINT_SKIPPED"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="ETCD_NOT_COMPACTED"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="ETCD_COMPACTION_STALLS"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="ETCD_ADVISORY"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="RESTORE_UNCHECKED"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="NODE_NAME_IN_USE"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="NODE_BEHIND"}', values: '0x5 1x70 0x30'}
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="IDENTITIES_DIFFER"}', values: '0x5 1x70 0x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: HoldfastIdentityFiles, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastIdentityFiles
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: IDENTITIES_DIFFER}, exp_annotations: {summary: "a0 reports a problem with the identities in its files (IDENTITIES_DIFFER).", description: "Run holdfast doctor, which names the remedy. See docs/operating/alerts.md#holdfastidentityfiles"}}]
      - {eval_time: 100m, alertname: HoldfastIdentityFiles, exp_alerts: []}
      - {eval_time: 12m, alertname: HoldfastCopyAtRisk, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastCopyAtRisk
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: NODE_BEHIND}, exp_annotations: {summary: "a0 reports a problem with the data on one machine (NODE_BEHIND).", description: "Run holdfast doctor, which names the machine and the remedy. See docs/operating/alerts.md#holdfastcopyatrisk"}}]
      - {eval_time: 100m, alertname: HoldfastCopyAtRisk, exp_alerts: []}
      - {eval_time: 4m, alertname: HoldfastEtcdMemberUnusable, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastEtcdMemberUnusable
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: ETCD_ENDPOINT_SKIPPED}, exp_annotations: {summary: "a0 cannot use an etcd endpoint (ETCD_ENDPOINT_SKIPPED).", description: "Run holdfast doctor, which names the endpoint and the remedy. See docs/operating/alerts.md#holdfastetcdmemberunusable"}}]
      - {eval_time: 100m, alertname: HoldfastEtcdMemberUnusable, exp_alerts: []}
      - {eval_time: 4m, alertname: HoldfastEtcdNotCompacted, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastEtcdNotCompacted
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: ETCD_NOT_COMPACTED}, exp_annotations: {summary: "etcd does not compact its history, and will fill up.", description: "Run holdfast doctor for the remedy. See docs/operating/alerts.md#holdfastetcdnotcompacted"}}]
      - {eval_time: 100m, alertname: HoldfastEtcdNotCompacted, exp_alerts: []}
      - {eval_time: 15m, alertname: HoldfastEtcdCompactionStalls, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastEtcdCompactionStalls
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: ETCD_COMPACTION_STALLS}, exp_annotations: {summary: "etcd stops all writes while it compacts.", description: "Run holdfast doctor for the remedy. See docs/operating/alerts.md#holdfastetcdcompactionstalls"}}]
      - {eval_time: 100m, alertname: HoldfastEtcdCompactionStalls, exp_alerts: []}
      - {eval_time: 4m, alertname: HoldfastEtcdAdvisory, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastEtcdAdvisory
        exp_alerts: [{exp_labels: {severity: info, job: holdfast, instance: a0, code: ETCD_ADVISORY}, exp_annotations: {summary: "This version of etcd has known bugs, or cannot be monitored.", description: "Upgrade etcd. See docs/operating/alerts.md#holdfastetcdadvisory"}}]
      - {eval_time: 100m, alertname: HoldfastEtcdAdvisory, exp_alerts: []}
      - {eval_time: 4m, alertname: HoldfastRestoreUnchecked, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastRestoreUnchecked
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0, code: RESTORE_UNCHECKED}, exp_annotations: {summary: "a0 does not take over, because etcd may have been restored.", description: "Start the node that ran last, or confirm the log. See docs/operating/alerts.md#holdfastrestoreunchecked"}}]
      - {eval_time: 100m, alertname: HoldfastRestoreUnchecked, exp_alerts: []}
      - {eval_time: 4m, alertname: HoldfastNodeNameInUse, exp_alerts: []}
      - eval_time: 70m
        alertname: HoldfastNodeNameInUse
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0, code: NODE_NAME_IN_USE}, exp_annotations: {summary: "Another process uses the node name of a0.", description: "Give each node its own node.name. See docs/operating/alerts.md#holdfastnodenameinuse"}}]
      - {eval_time: 100m, alertname: HoldfastNodeNameInUse, exp_alerts: []}

  - interval: 1m
    name: cluster a upgrades within an hour, b forgets a node, c cannot take its backup, and d has a node that is too old
    input_series:
      - {series: 'holdfast_alarms{job="holdfast",instance="a0",code="FEATURE_LEVEL_HELD_BACK"}', values: '2x30 1x30 0x340'}
      - {series: 'holdfast_alarms{job="holdfast",instance="b0",code="FEATURE_LEVEL_HELD_BACK"}', values: '2x30 1x370'}
      - {series: 'holdfast_alarms{job="holdfast",instance="c0",code="UPGRADE_BACKUP_FAILED"}', values: '1x20 0x20'}
      - {series: 'holdfast_alarms{job="holdfast",instance="d0",code="NODE_TOO_OLD"}', values: '2x20 0x20'}
    alert_rule_test:
      - {eval_time: 50m, alertname: HoldfastUpgradeUnfinished, exp_alerts: []}
      - eval_time: 390m
        alertname: HoldfastUpgradeUnfinished
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: b0, code: FEATURE_LEVEL_HELD_BACK}, exp_annotations: {summary: "b0 reports a node that keeps the cluster from finishing its upgrade.", description: "Run holdfast doctor, which names the node. Upgrade it, or remove it if it is gone. See docs/operating/alerts.md#holdfastupgradeunfinished"}}]
      - eval_time: 15m
        alertname: HoldfastUpgradeBackupFailed
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: c0, code: UPGRADE_BACKUP_FAILED}, exp_annotations: {summary: "c0 cannot take the backup that precedes the end of an upgrade.", description: "Run holdfast doctor, which gives the error. The service keeps running. See docs/operating/alerts.md#holdfastupgradebackupfailed"}}]
      - {eval_time: 30m, alertname: HoldfastUpgradeBackupFailed, exp_alerts: []}
      - eval_time: 5m
        alertname: HoldfastNodeTooOld
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: d0, code: NODE_TOO_OLD}, exp_annotations: {summary: "d0 reports a node whose release is too old for the cluster.", description: "Run holdfast doctor, which names the node and the remedy. See docs/operating/alerts.md#holdfastnodetooold"}}]
      - {eval_time: 30m, alertname: HoldfastNodeTooOld, exp_alerts: []}
