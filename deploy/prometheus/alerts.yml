# Alert rules for Holdfast. What each means and what to do: docs/operating/alerts.md, "Alerts".
# The job is expected to be called holdfast; `severity: page` wants somebody now, `ticket` today.
#
# The targets of one cluster share the labels `cluster` and `namespace`, those of another one differ in
# one of them. holdfast_etcd_quota_bytes is above 0 on a replicated node, and 0 on an embedded server.
#
# A sample stands until the next one, and those of two nodes are not of one moment: `for` is not shorter
# than a minute, the default scrape interval, where one sample must not wake anybody.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job="holdfast"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Holdfast {{ $labels.instance }} does not answer."

      # One that comes back soon is never down for long enough.
      - alert: HoldfastRestarts
        expr: resets(holdfast_uptime_seconds[15m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 15 minutes."

      # A node that joins refuses too, while the others serve.
      - alert: HoldfastNotAcceptingWrites
        expr: holdfast_accepting_writes == 0 unless holdfast_node_leads == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The log of {{ $labels.instance }} cannot be written; every change is refused."

      # A node that joins passes through the past.
      - alert: HoldfastGrantsBlocked
        expr: holdfast_grants_blocked_seconds > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "After a recovery nothing is granted for {{ $value | humanizeDuration }}."

      # The series of an error begins with the first one, which is no increase, and ends with the process.
      # A takeover or a stop leaves some outcomes unknown: only when that goes on is it a defect.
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
          summary: "{{ $labels.instance }} answered INTERNAL or UNKNOWN_OUTCOME."

      # A single refusal is seen for as long as the window: `for` must not be shorter.
      - alert: HoldfastOverloaded
        expr: rate(holdfast_overloaded_total[5m]) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The queue of the engine is full: {{ $value | humanize }} requests a second are refused."

      - alert: HoldfastTurnedAway
        expr: rate(holdfast_front_turned_away_total[5m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.front }} front has max_calls open and refuses more."

      - alert: HoldfastSlowAcquires
        expr: histogram_quantile(0.99, sum without (verb) (rate(holdfast_request_duration_seconds_bucket{verb="acquire"}[5m]))) > 0.2
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "p99 of an acquire that does not wait is {{ $value | humanizeDuration }}."

      # A replicated node has no disk to sync: it commits to etcd.
      - alert: HoldfastSlowSyncs
        expr: |
          histogram_quantile(0.99, rate(holdfast_journal_sync_duration_seconds_bucket[5m])) > 0.1
            or histogram_quantile(0.99, rate(holdfast_commit_duration_seconds_bucket[5m])) > 0.1
              and holdfast_etcd_quota_bytes > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "p99 of making a batch durable is {{ $value | humanizeDuration }}: the disk, or etcd, is slow."

      - alert: HoldfastQueueDeep
        expr: holdfast_queue_depth > 10000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} operations wait for the journal."

      - alert: HoldfastHoldersLoseLeases
        expr: |
          sum without (cause) (rate(holdfast_renewals_failed_total{cause=~"EXPIRED|SESSION_EXPIRED"}[10m]))
            + sum without (cause) (rate(holdfast_keepalives_failed_total{cause="SESSION_EXPIRED"}[10m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Living holders come too late to renew."

      - alert: HoldfastLeasesExpire
        expr: |
          sum without (cause) (rate(holdfast_leases_ended_total{cause=~"EXPIRED|SESSION_EXPIRED"}[15m]))
            > 0.1 * sum without (cause) (rate(holdfast_leases_ended_total[15m]))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "More than a tenth of all leases end by expiry, not by release."

      # The lag begins at 0 with each process, and a replicated node has none: there it is what the clock of
      # Prometheus has advanced more than the log.
      - alert: HoldfastStateTimeLost
        expr: |
          holdfast_state_time_lag_seconds - min_over_time(holdfast_state_time_lag_seconds[10m]) > 2
            or (timestamp(holdfast_state_time_seconds) - holdfast_state_time_seconds)
                - min_over_time((timestamp(holdfast_state_time_seconds) - holdfast_state_time_seconds)[10m:1m]) > 2
              and holdfast_node_leads == 1 and holdfast_etcd_quota_bytes > 0
        labels: {severity: ticket}
        annotations:
          summary: "The server stalled: leases live {{ $value | humanizeDuration }} longer."

      - alert: HoldfastExpiryLags
        expr: holdfast_expiry_lag_seconds > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "Expired leases are processed {{ $value | humanizeDuration }} late."

      - alert: HoldfastLeaseOverrun
        expr: histogram_quantile(0.99, rate(holdfast_lease_overrun_seconds_bucket[10m])) > 20
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Expired leases end {{ $value | humanizeDuration }} after their promise."

      - alert: HoldfastLimitsReached
        expr: sum without (verb) (increase(holdfast_requests_total{outcome=~"TENANT_LIMIT|QUEUE_FULL|STATE_FULL"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Requests are refused with {{ $labels.outcome }}."

      # In a cluster the leader writes the log, and its standbys make the snapshots.
      - alert: HoldfastNoSnapshots
        expr: |
          increase(holdfast_journal_bytes_total[6h]) > 2147483648 and increase(holdfast_snapshots_total[6h]) == 0
            unless (holdfast_etcd_quota_bytes > 0 and on (cluster, namespace)
              (increase(holdfast_snapshots_total[6h]) > 0 and holdfast_etcd_quota_bytes > 0))
        labels: {severity: ticket}
        annotations:
          summary: "The log grows and no snapshot was made in six hours."

      # The copy of a cluster is a standby: its state time stands still, or runs slower than the leader's.
      - alert: HoldfastShadowBehind
        expr: |
          holdfast_shadow_lag_entries > 50000
            or deriv(holdfast_state_time_seconds[5m]) < 0.9 and holdfast_node_leads == 0
              and on (cluster, namespace) (deriv(holdfast_state_time_seconds[5m]) > 0.9 and holdfast_node_leads == 1)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The copy of the state that {{ $labels.instance }} makes snapshots from does not follow the log."

      - alert: HoldfastOldTokens
        expr: sum without (verdict) (increase(holdfast_token_checks_total{verdict!="CURRENT"}[10m])) > 0
        labels: {severity: info}
        annotations:
          summary: "Somebody works with a fencing token that is not the holder's."

      - alert: HoldfastShortTtls
        expr: increase(holdfast_short_ttl_grants_total[1h]) > 0
        labels: {severity: info}
        annotations:
          summary: "Leases have a ttl below the recommended minimum."

      - alert: HoldfastDenied
        expr: rate(holdfast_front_denied_total[10m]) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Calls to the {{ $labels.front }} front are refused as unauthenticated or not permitted."

      # An embedded server always leads. The series of a node end with it: of a cluster without any, there
      # is only what was there within the last day.
      - alert: HoldfastNoLeader
        expr: |
          sum by (cluster, namespace) (holdfast_node_leads unless holdfast_etcd_quota_bytes == 0) == 0
            or group by (cluster, namespace) (last_over_time(holdfast_etcd_quota_bytes[1d]) > 0)
              unless group by (cluster, namespace) (holdfast_etcd_quota_bytes > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No node of the cluster leads: nothing is granted."

      - alert: HoldfastNodeFailed
        expr: holdfast_node_failed == 1
        labels: {severity: page}
        annotations:
          summary: "A node has stopped because of what it saw in the log."

      # Nodes of older releases do not say how many are expected: the most that there were stands for it.
      - alert: HoldfastNodeMissing
        expr: |
          holdfast_nodes_alive < holdfast_nodes_expected
            or holdfast_nodes_alive < max_over_time(holdfast_nodes_alive[30d]) unless holdfast_nodes_expected
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Only {{ $value }} nodes of the cluster live."

      - alert: HoldfastEtcdFilling
        expr: holdfast_etcd_db_bytes > 0.8 * holdfast_etcd_quota_bytes
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "A member of etcd has used {{ $value | humanize1024 }}B of its space quota."

      - alert: HoldfastEtcdFull
        expr: holdfast_etcd_full == 1
        labels: {severity: page}
        annotations:
          summary: "Etcd is nearly full: nothing new is granted."

      # Each node sees the epochs of all leaders, whose own counters end with them.
      - alert: HoldfastTakeovers
        expr: max by (cluster, namespace) (changes(holdfast_epoch[15m]) and holdfast_etcd_quota_bytes > 0) > 3
        labels: {severity: ticket}
        annotations:
          summary: "The leadership has moved {{ $value | humanize }} times in 15 minutes."

      - alert: HoldfastRegionAlarm
        expr: holdfast_region_alarms > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The region of {{ $labels.instance }} has an alarm: holdfast region status."

      - alert: HoldfastRegionInFailsafe
        expr: holdfast_region_domains_in_failsafe > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} domains are served without the global tier."

      # Every node knows what its region owns; only the leader serves.
      - alert: HoldfastDomainNotServed
        expr: >-
          max by (cluster, namespace) (holdfast_region_domains_owned)
          - max by (cluster, namespace) (holdfast_region_domains_served) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} domains of this region are not served."

      - alert: HoldfastDomainPromoted
        expr: increase(holdfast_region_promotions_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The region of {{ $labels.instance }} has taken a domain from a silent one."

      - alert: HoldfastQuotaOverLeased
        expr: holdfast_quota_slack_tokens < 0
        labels: {severity: page}
        annotations:
          summary: "More is leased of a pool than is in force: {{ $value | humanize }} tokens."

      - alert: HoldfastQuotaClockFast
        expr: holdfast_quota_fast_clocks > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} agents have a clock that runs fast, and admit more than their share."

      - alert: HoldfastAgentCutOff
        expr: holdfast_agent_lease_left_seconds == 0 and holdfast_agent_pools > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The agent {{ $labels.instance }} has no leases, and refuses what no reserve pays for."

      # A single request is seen for as long as the window.
      - alert: HoldfastAgentSpendsReserve
        expr: increase(holdfast_agent_reserve_spent_tokens_total[5m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} lives on the reserve of {{ $labels.pool }}."

      # Jeopardy can begin and end between two scrapes, so this reads the counter and not the gauge.
      - alert: HoldfastAgentInJeopardy
        expr: increase(holdfast_agent_jeopardies_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} could not renew a session in time."

      - alert: HoldfastAgentSessionExpired
        expr: increase(holdfast_agent_expiries_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: "A session of the agent {{ $labels.instance }} has expired, and its locks are lost."

      - alert: HoldfastAgentCannotSave
        expr: holdfast_agent_sessions_saved == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The agent {{ $labels.instance }} cannot write its file of sessions."

      - alert: HoldfastConnectionsRefused
        expr: >-
          sum without (listener, reason) (
            increase(holdfast_connections_refused_total[10m])
            or increase(holdfast_agent_connections_refused_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses connections."

      # Every member reports the same dead ones, for an hour.
      - alert: HoldfastGossipMemberDead
        expr: max by (cluster, namespace) (holdfast_gossip_members{state="dead"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Gossip has lost members that did not leave: holdfast members."

      # A member counts itself as alive.
      - alert: HoldfastGossipIsolated
        expr: holdfast_gossip_members{state="alive"} < 2
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reaches no other member by gossip."

      - alert: HoldfastGossipRefused
        expr: rate(holdfast_gossip_refused_total[5m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} receives gossip that it cannot verify or read."

      - alert: HoldfastGossipUnhealthy
        expr: holdfast_gossip_health >= 4
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} misses the replies to its gossip probes."

      # Lower both thresholds if your certificates are issued for less than a month.
      - alert: HoldfastCertificateExpiresSoon
        expr: holdfast_certificate_left_seconds < 14 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The certificate {{ $labels.option }} of {{ $labels.instance }} expires in less than 14 days."

      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_left_seconds < 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The certificate {{ $labels.option }} of {{ $labels.instance }} expires within a day or has expired."
