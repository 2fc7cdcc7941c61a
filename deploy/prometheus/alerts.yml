# Alert rules for Holdfast servers and agents. docs/operating/alerts.md explains each alert and what to do.
# The scrape job must be named holdfast. `severity: page` needs attention now, `ticket` within the day,
# and `info` is for the owners of the clients.
#
# All targets of one cluster must have the same `cluster` and `namespace` labels, and different clusters must
# differ in one of them. holdfast_etcd_quota_bytes is above 0 on a cluster node and 0 on a single server, so
# the rules use it to tell the two apart.
#
# A sample stays in effect until the next scrape, and two nodes are not scraped at the same moment. Where a
# single sample must not fire an alert, `for` is therefore at least one minute, the default scrape interval.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job="holdfast"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Holdfast at {{ $labels.instance }} is not responding."
          description: >-
            Check whether the process is running, and read its log.
            See docs/operating/alerts.md#holdfastdown

      # A process that restarts quickly is never down for long enough to trigger HoldfastDown.
      - alert: HoldfastRestarts
        expr: resets(holdfast_uptime_seconds[15m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 15 minutes."
          description: >-
            Its log or the kernel log says why it exited.
            See docs/operating/alerts.md#holdfastrestarts

      # Only leaders count, because a node that is joining also rejects writes while the others serve.
      - alert: HoldfastNotAcceptingWrites
        expr: holdfast_accepting_writes == 0 unless holdfast_node_leads == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log and rejects all changes."
          description: >-
            Check its disk, or in a cluster its connection to etcd.
            See docs/operating/alerts.md#holdfastnotacceptingwrites

      # The delay is for a joining node, which can briefly report an old block while it replays the log.
      - alert: HoldfastGrantsBlocked
        expr: holdfast_grants_blocked_seconds > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "New grants are blocked for another {{ $value | humanizeDuration }} after a restore or recovery."
          description: >-
            Run holdfast namespace blocks for the details.
            See docs/operating/alerts.md#holdfastgrantsblocked

      # The series of an error first appears with that error, which increase() does not count, and it ends with the
      # process. The second clause covers these cases. A failover or shutdown leaves some outcomes unknown, so those
      # count only if they continue.
      - alert: HoldfastDefect
        expr: |
          sum without (verb, outcome) (increase(holdfast_requests_total{outcome="INTERNAL"}[1h])) > 0
            or sum without (verb, outcome) (
              last_over_time(holdfast_requests_total{outcome="INTERNAL"}[1h])
                unless holdfast_requests_total{outcome="INTERNAL"} offset 1h) > 0
            or sum without (verb, outcome) (increase(holdfast_requests_total{outcome="UNKNOWN_OUTCOME"}[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has returned INTERNAL or UNKNOWN_OUTCOME."
          description: >-
            This may be a bug. Read the log from that time.
            See docs/operating/alerts.md#holdfastdefect

      # A single rejection stays visible for the whole window, so `for` must not be shorter than the window.
      - alert: HoldfastOverloaded
        expr: rate(holdfast_overloaded_total[5m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The request queue is full, and {{ $value | humanize }} requests per second are rejected."
          description: >-
            Check disk latency and CPU, and run holdfast top.
            See docs/operating/alerts.md#holdfastoverloaded

      - alert: HoldfastTurnedAway
        expr: rate(holdfast_front_turned_away_total[5m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.front }} listener is full and rejects new calls or waiters."
          description: >-
            Look for a client that leaks connections.
            See docs/operating/alerts.md#holdfastturnedaway

      - alert: HoldfastSlowAcquires
        expr: histogram_quantile(0.99, sum without (verb) (rate(holdfast_request_duration_seconds_bucket{verb=~"acquire|acquire_shared"}[5m]))) > 0.2
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The p99 latency of acquires that do not wait is {{ $value | humanizeDuration }}."
          description: >-
            Compare the commit and sync durations.
            See docs/operating/alerts.md#holdfastslowacquires

      # A cluster node does not sync a journal. It commits to etcd.
      - alert: HoldfastSlowSyncs
        expr: |
          histogram_quantile(0.99, rate(holdfast_journal_sync_duration_seconds_bucket[5m])) > 0.1
            or histogram_quantile(0.99, rate(holdfast_commit_duration_seconds_bucket[5m])) > 0.1
              and holdfast_etcd_quota_bytes > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The p99 latency of durable writes is {{ $value | humanizeDuration }}."
          description: >-
            The disk or etcd is slow.
            See docs/operating/alerts.md#holdfastslowsyncs

      - alert: HoldfastQueueDeep
        expr: holdfast_queue_depth > 10000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} operations are waiting to be written to the log."
          description: >-
            The server is close to overload.
            See docs/operating/alerts.md#holdfastqueuedeep

      - alert: HoldfastHoldersLoseLeases
        expr: |
          sum without (cause) (rate(holdfast_renewals_failed_total{cause=~"EXPIRED|SESSION_EXPIRED"}[10m]))
            + sum without (cause) (rate(holdfast_keepalives_failed_total{cause="SESSION_EXPIRED"}[10m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Running holders are losing leases because they renew too late."
          description: >-
            Two clients may have worked under the same lock.
            See docs/operating/alerts.md#holdfastholdersloseleases

      - alert: HoldfastLeasesExpire
        expr: |
          sum without (cause) (rate(holdfast_leases_ended_total{cause=~"EXPIRED|SESSION_EXPIRED"}[15m]))
            > 0.1 * sum without (cause) (rate(holdfast_leases_ended_total[15m]))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "More than 10% of leases expire instead of being released."
          description: >-
            Workers crash or do not release their locks.
            See docs/operating/alerts.md#holdfastleasesexpire

      # The lag starts at 0 in each process. A cluster node does not report it, so the second clause measures how
      # much further Prometheus's clock has advanced than the time in the log.
      - alert: HoldfastStateTimeLost
        expr: |
          holdfast_state_time_lag_seconds - min_over_time(holdfast_state_time_lag_seconds[10m]) > 2
            or (timestamp(holdfast_state_time_seconds) - holdfast_state_time_seconds)
                - min_over_time((timestamp(holdfast_state_time_seconds) - holdfast_state_time_seconds)[10m:1m]) > 2
              and holdfast_node_leads == 1 and holdfast_etcd_quota_bytes > 0
        labels: {severity: ticket}
        annotations:
          summary: "The server stalled, which extended leases by {{ $value | humanizeDuration }}."
          description: >-
            Locks are safe, but they are handed over late.
            See docs/operating/alerts.md#holdfaststatetimelost

      - alert: HoldfastExpiryLags
        expr: holdfast_expiry_lag_seconds > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Expired leases are processed {{ $value | humanizeDuration }} late."
          description: >-
            Many leases have expired at once, or the disk is slow.
            See docs/operating/alerts.md#holdfastexpirylags

      - alert: HoldfastLeaseOverrun
        expr: histogram_quantile(0.99, rate(holdfast_lease_overrun_seconds_bucket[10m])) > 20
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Expired leases end {{ $value | humanizeDuration }} after their deadline."
          description: >-
            Look for stalls and for a backlog of expiries.
            See docs/operating/alerts.md#holdfastleaseoverrun

      - alert: HoldfastLimitsReached
        expr: sum without (verb) (increase(holdfast_requests_total{outcome=~"TENANT_LIMIT|QUEUE_FULL|STATE_FULL"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Requests are rejected with {{ $labels.outcome }}."
          description: >-
            Look for leaked sessions or locks, or raise the limit.
            See docs/operating/alerts.md#holdfastlimitsreached

      # Before release 0.4, only the standbys of a cluster write snapshots.
      - alert: HoldfastNoSnapshots
        expr: |
          increase(holdfast_journal_bytes_total[6h]) > 2147483648 and increase(holdfast_snapshots_total[6h]) == 0
            unless (holdfast_etcd_quota_bytes > 0 and on (cluster, namespace)
              (increase(holdfast_snapshots_total[6h]) > 0 and holdfast_etcd_quota_bytes > 0))
        labels: {severity: ticket}
        annotations:
          summary: "The log is growing, but no snapshot was written in six hours."
          description: >-
            Search the server's log for snapshot errors.
            See docs/operating/alerts.md#holdfastnosnapshots

      # In a cluster, the copy is a standby. It lags if its state time stops or advances more slowly than the
      # leader's.
      - alert: HoldfastShadowBehind
        expr: |
          holdfast_shadow_lag_entries > 50000
            or deriv(holdfast_state_time_seconds[5m]) < 0.9 and holdfast_node_leads == 0
              and on (cluster, namespace) (deriv(holdfast_state_time_seconds[5m]) > 0.9 and holdfast_node_leads == 1)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The copy of the state on {{ $labels.instance }} is not keeping up with the log."
          description: >-
            Snapshots are late, and a standby in this state cannot take over.
            See docs/operating/alerts.md#holdfastshadowbehind

      - alert: HoldfastOldTokens
        expr: sum without (verdict) (increase(holdfast_token_checks_total{verdict!="CURRENT"}[10m])) > 0
        labels: {severity: info}
        annotations:
          summary: "A client is using a fencing token that is not the current holder's."
          description: >-
            The token check has rejected it.
            See docs/operating/alerts.md#holdfastoldtokens

      - alert: HoldfastShortTtls
        expr: increase(holdfast_short_ttl_grants_total[1h]) > 0
        labels: {severity: info}
        annotations:
          summary: "Leases are granted with a TTL below the recommended minimum."
          description: >-
            The server's log names the namespace and the resource.
            See docs/operating/alerts.md#holdfastshortttls

      - alert: HoldfastDenied
        expr: rate(holdfast_front_denied_total[10m]) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.front }} listener is rejecting requests as unauthenticated or not permitted."
          description: >-
            The audit log has the details.
            See docs/operating/alerts.md#holdfastdenied

      # A single server is always the leader. A node's series end when it stops, so the second clause finds clusters
      # that had nodes within the last day and have none now.
      - alert: HoldfastNoLeader
        expr: |
          sum by (cluster, namespace) (holdfast_node_leads unless holdfast_etcd_quota_bytes == 0) == 0
            or group by (cluster, namespace) (last_over_time(holdfast_etcd_quota_bytes[1d]) > 0)
              unless group by (cluster, namespace) (holdfast_etcd_quota_bytes > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The cluster has no leader and grants nothing."
          description: >-
            Check etcd, and run holdfast status on each node.
            See docs/operating/alerts.md#holdfastnoleader

      - alert: HoldfastNodeFailed
        expr: holdfast_node_failed == 1
        labels: {severity: page}
        annotations:
          summary: "A node has found an inconsistency and rejects all requests."
          description: >-
            Its log and holdfast status give the reason.
            See docs/operating/alerts.md#holdfastnodefailed

      - alert: HoldfastNodeMissing
        expr: holdfast_nodes_alive < holdfast_nodes_expected
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Only {{ $value }} nodes of the cluster are alive."
          description: >-
            A node is down or cannot reach etcd.
            See docs/operating/alerts.md#holdfastnodemissing

      - alert: HoldfastEtcdFilling
        expr: holdfast_etcd_db_bytes > 0.8 * holdfast_etcd_quota_bytes
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "An etcd member uses {{ $value | humanize1024 }}B, which is more than 80% of its space quota."
          description: >-
            Compact and defragment etcd, or raise its quota.
            See docs/operating/alerts.md#holdfastetcdfilling

      - alert: HoldfastEtcdFull
        expr: holdfast_etcd_full == 1
        labels: {severity: page}
        annotations:
          summary: "etcd is nearly full, so no new locks are granted."
          description: >-
            Free space in etcd immediately.
            See docs/operating/alerts.md#holdfastetcdfull

      - alert: HoldfastEtcdMemberUnusable
        expr: holdfast_alarms{code=~"ETCD_(MEMBER_DOWN|MEMBER_UNHEALTHY|ENDPOINT_SKIPPED|ACCESS_DENIED)"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot use an etcd endpoint ({{ $labels.code }})."
          description: >-
            Run holdfast doctor, which names the endpoint and the remedy.
            See docs/operating/alerts.md#holdfastetcdmemberunusable

      - alert: HoldfastEtcdNotCompacted
        expr: holdfast_alarms{code="ETCD_NOT_COMPACTED"} > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "etcd does not compact its history, and will fill up."
          description: >-
            Run holdfast doctor for the remedy.
            See docs/operating/alerts.md#holdfastetcdnotcompacted

      - alert: HoldfastEtcdCompactionStalls
        expr: holdfast_alarms{code="ETCD_COMPACTION_STALLS"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "etcd stops all writes while it compacts."
          description: >-
            Run holdfast doctor for the remedy.
            See docs/operating/alerts.md#holdfastetcdcompactionstalls

      - alert: HoldfastEtcdAdvisory
        expr: holdfast_alarms{code="ETCD_ADVISORY"} > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "This version of etcd has known bugs, or cannot be monitored."
          description: >-
            Upgrade etcd.
            See docs/operating/alerts.md#holdfastetcdadvisory

      - alert: HoldfastRestoreUnchecked
        expr: holdfast_alarms{code="RESTORE_UNCHECKED"} > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not take over, because etcd may have been restored."
          description: >-
            Start the node that ran last, or confirm the log.
            See docs/operating/alerts.md#holdfastrestoreunchecked

      - alert: HoldfastCopyAtRisk
        expr: holdfast_alarms{code=~"NODE_BEHIND|SNAPSHOT_DAMAGED|ETCD_MEMBER_DAMAGED"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a problem with the data on one machine ({{ $labels.code }})."
          description: >-
            Run holdfast doctor, which names the machine and the remedy.
            See docs/operating/alerts.md#holdfastcopyatrisk

      - alert: HoldfastIdentityFiles
        expr: holdfast_alarms{code=~"IDENTITIES_DIFFER|IDENTITY_IGNORED|REVOKED_TOKEN_LISTED"} > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a problem with the identities in its files ({{ $labels.code }})."
          description: >-
            Run holdfast doctor, which names the remedy.
            See docs/operating/alerts.md#holdfastidentityfiles

      # This alarm is normal during a rolling upgrade, so the rule leaves time for one.
      - alert: HoldfastUpgradeUnfinished
        expr: holdfast_alarms{code="FEATURE_LEVEL_HELD_BACK"} > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a node that keeps the cluster from finishing its upgrade."
          description: >-
            Run holdfast doctor, which names the node. Upgrade it, or remove it if it is gone.
            See docs/operating/alerts.md#holdfastupgradeunfinished

      - alert: HoldfastUpgradeBackupFailed
        expr: holdfast_alarms{code="UPGRADE_BACKUP_FAILED"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot take the backup that precedes the end of an upgrade."
          description: >-
            Run holdfast doctor, which gives the error. The service keeps running.
            See docs/operating/alerts.md#holdfastupgradebackupfailed

      - alert: HoldfastNodeTooOld
        expr: holdfast_alarms{code="NODE_TOO_OLD"} > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a node whose release is too old for the cluster."
          description: >-
            Run holdfast doctor, which names the node and the remedy.
            See docs/operating/alerts.md#holdfastnodetooold

      - alert: HoldfastNodeNameInUse
        expr: max_over_time(holdfast_alarms{code="NODE_NAME_IN_USE"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Another process uses the node name of {{ $labels.instance }}."
          description: >-
            Give each node its own node.name.
            See docs/operating/alerts.md#holdfastnodenameinuse

      # Every node sees the epochs of all leaders, whereas a leader's own counter is lost when it exits.
      - alert: HoldfastTakeovers
        expr: max by (cluster, namespace) (changes(holdfast_epoch[15m]) and holdfast_etcd_quota_bytes > 0) > 3
        labels: {severity: ticket}
        annotations:
          summary: "The leader has changed {{ $value | humanize }} times in 15 minutes."
          description: >-
            Check etcd's latency and the CPU of the nodes.
            See docs/operating/alerts.md#holdfasttakeovers

      - alert: HoldfastRegionAlarm
        expr: holdfast_region_alarms > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The region of {{ $labels.instance }} has an alarm."
          description: >-
            Run holdfast region status for the details.
            See docs/operating/alerts.md#holdfastregionalarm

      - alert: HoldfastRegionInFailsafe
        expr: holdfast_region_domains_in_failsafe > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} domains are served in failsafe mode, without the global tier."
          description: >-
            Another failure will stop them.
            See docs/operating/alerts.md#holdfastregioninfailsafe

      # Every node knows which domains its region owns, but only the leader serves them.
      - alert: HoldfastDomainNotServed
        expr: >-
          max by (cluster, namespace) (holdfast_region_domains_owned)
          - max by (cluster, namespace) (holdfast_region_domains_served) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} domains of this region are not being served."
          description: >-
            Run holdfast region status here and in another region.
            See docs/operating/alerts.md#holdfastdomainnotserved

      - alert: HoldfastDomainPromoted
        expr: increase(holdfast_region_promotions_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The region of {{ $labels.instance }} has taken over a domain from an unresponsive region."
          description: >-
            The domain's locks were lost.
            See docs/operating/alerts.md#holdfastdomainpromoted

      - alert: HoldfastQuotaOverLeased
        expr: holdfast_quota_slack_tokens < 0
        labels: {severity: page}
        annotations:
          summary: "A quota pool has leased more than its limit allows (slack: {{ $value | humanize }} tokens)."
          description: >-
            This is a bug. Keep the log and report it.
            See docs/operating/alerts.md#holdfastquotaoverleased

      - alert: HoldfastQuotaClockFast
        expr: holdfast_quota_fast_clocks > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} agents have a fast clock and admit more than their share."
          description: >-
            The leader's log names them.
            See docs/operating/alerts.md#holdfastquotaclockfast

      - alert: HoldfastAgentCutOff
        expr: holdfast_agent_lease_left_seconds == 0 and holdfast_agent_pools > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The agent {{ $labels.instance }} has no quota leases and admits requests only from reserves."
          description: >-
            Its log says why renewals fail.
            See docs/operating/alerts.md#holdfastagentcutoff

      # A single request stays visible for the whole window.
      - alert: HoldfastAgentSpendsReserve
        expr: increase(holdfast_agent_reserve_spent_tokens_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} is spending the reserve of the pool {{ $labels.pool }}."
          description: >-
            Reconnect it before the reserve is empty.
            See docs/operating/alerts.md#holdfastagentspendsreserve

      - alert: HoldfastQuotaKeyLimit
        expr: increase(holdfast_quota_central_requests_total{result="key_limit"}[5m]) > 0
        labels: {severity: page}
        annotations:
          summary: "The central pool {{ $labels.pool }} refuses new keys."
          description: >-
            Find out whether it is a flood, or raise the pool's max-keys.
            See docs/operating/alerts.md#holdfastquotakeylimit

      - alert: HoldfastQuotaKeysFilling
        expr: holdfast_quota_central_keys > 0.8 * holdfast_quota_central_keys_max
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Central pools hold more than 80% of the keys that the service allows."
          description: >-
            At the limit, every per-key pool refuses new keys.
            See docs/operating/alerts.md#holdfastquotakeysfilling

      - alert: HoldfastAgentCannotDecide
        expr: rate(holdfast_agent_decisions_total{mode="central",result=~"unavailable|overloaded"}[2m]) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The agent {{ $labels.instance }} gets no decisions for the central pool {{ $labels.pool }}."
          description: >-
            It refuses these requests, or admits them without a limit.
            See docs/operating/alerts.md#holdfastagentcannotdecide

      - alert: HoldfastAgentEvictsKeys
        expr: increase(holdfast_agent_local_evictions_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} evicts keys of local limits."
          description: >-
            An evicted key can spend its burst again. Raise local-max-keys.
            See docs/operating/alerts.md#holdfastagentevictskeys

      - alert: HoldfastAgentBadRules
        expr: holdfast_agent_rules_reload_failed == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} cannot load its changed rules."
          description: >-
            It uses the previous rules, and would not start with the new ones.
            See docs/operating/alerts.md#holdfastagentbadrules

      # Jeopardy can begin and end between two scrapes, so this reads the counter and not the gauge.
      - alert: HoldfastAgentInJeopardy
        expr: increase(holdfast_agent_jeopardies_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} could not renew a session in time."
          description: >-
            Its processes had to stop relying on their locks.
            See docs/operating/alerts.md#holdfastagentinjeopardy

      - alert: HoldfastAgentSessionExpired
        expr: increase(holdfast_agent_expiries_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "A session of the agent {{ $labels.instance }} has expired, and its locks are lost."
          description: >-
            Check the work that ran under those locks.
            See docs/operating/alerts.md#holdfastagentsessionexpired

      - alert: HoldfastAgentCannotSave
        expr: holdfast_agent_sessions_saved == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} cannot write its session file."
          description: >-
            A restart would lose its locks. Free space in its data directory.
            See docs/operating/alerts.md#holdfastagentcannotsave

      - alert: HoldfastConnectionsRefused
        expr: >-
          sum without (listener, reason) (
            increase(holdfast_connections_refused_total[10m])
            or increase(holdfast_agent_connections_refused_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is refusing connections."
          description: >-
            It has reached a connection limit or has run out of file descriptors.
            See docs/operating/alerts.md#holdfastconnectionsrefused

      # Every member reports the same dead members, for an hour.
      - alert: HoldfastGossipMemberDead
        expr: max by (cluster, namespace) (holdfast_gossip_members{state="dead"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A gossip member has stopped responding without leaving."
          description: >-
            Run holdfast members to see which one.
            See docs/operating/alerts.md#holdfastgossipmemberdead

      # A member counts itself as alive.
      - alert: HoldfastGossipIsolated
        expr: holdfast_gossip_members{state="alive"} < 2
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot reach any other gossip member."
          description: >-
            Check UDP connectivity, the join addresses and the key.
            See docs/operating/alerts.md#holdfastgossipisolated

      - alert: HoldfastGossipRefused
        expr: rate(holdfast_gossip_refused_total[5m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is receiving gossip that it cannot verify or parse."
          description: >-
            Its log names the sender.
            See docs/operating/alerts.md#holdfastgossiprefused

      - alert: HoldfastGossipUnhealthy
        expr: holdfast_gossip_health >= 4
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is missing responses to its gossip probes."
          description: >-
            Check CPU and packet loss on its machine.
            See docs/operating/alerts.md#holdfastgossipunhealthy

      - alert: HoldfastDiskLow
        expr: holdfast_alarms{code=~"DISK_LOW|AUDIT_DROPPED"} > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} reports a disk that is filling up, or lost audit records ({{ $labels.code }})."
          description: >-
            Run holdfast doctor, which names the machine and the time that is left. Enlarge the disk or free space.
            See docs/operating/alerts.md#holdfastdisklow

      - alert: HoldfastBackupOverdue
        expr: holdfast_alarms{code="BACKUP_OVERDUE"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports that a scheduled backup was not taken or not copied."
          description: >-
            Run holdfast doctor, which names the machine. Its log has the error.
            See docs/operating/alerts.md#holdfastbackupoverdue

      - alert: HoldfastGuardFilling
        expr: holdfast_guard_locks > 0.8 * holdfast_guard_locks_max
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The guard {{ $labels.instance }} has stored more than 80% of the locks that it allows."
          description: >-
            Raise --max-locks, or map more paths to one lock with --route.
            See docs/operating/alerts.md#holdfastguardfilling

      - alert: HoldfastCertificateAlarm
        expr: holdfast_alarms{code="CERTIFICATE_EXPIRING"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reports a certificate or CA that expires within 30 days."
          description: >-
            Run holdfast doctor, which names the file and the command that replaces it.
            See docs/operating/alerts.md#holdfastcertificatealarm

      # Lower both thresholds if your certificates are issued for less than a month.
      - alert: HoldfastCertificateExpiresSoon
        expr: holdfast_certificate_left_seconds < 14 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The certificate {{ $labels.option }} of {{ $labels.instance }} expires in less than 14 days."
          description: >-
            Replace the file. No restart is needed.
            See docs/operating/alerts.md#holdfastcertificateexpiressoon

      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_left_seconds < 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The certificate {{ $labels.option }} of {{ $labels.instance }} expires within a day or has expired."
          description: >-
            Replace the file now. No restart is needed.
            See docs/operating/alerts.md#holdfastcertificateexpiring
