# For `promtool test rules`: rules about quota, on the server and on its agents.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: a law that is broken, and a clock that runs fast until the agent is gone
    input_series:
      - {series: 'holdfast_quota_slack_tokens{job="holdfast",instance="a0"}', values: '0x20 -7x20'}
      - {series: 'holdfast_quota_fast_clocks{job="holdfast",instance="a0"}', values: '0x10 1x10 0x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: HoldfastQuotaOverLeased, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastQuotaOverLeased
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0}, exp_annotations: {summary: "A quota pool has leased more than its limit allows (slack: -7 tokens).", description: "This is a bug. Keep the log and report it. See docs/operating/alerts.md#holdfastquotaoverleased"}}]
      - {eval_time: 5m, alertname: HoldfastQuotaClockFast, exp_alerts: []}
      - eval_time: 15m
        alertname: HoldfastQuotaClockFast
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "1 agents have a fast clock and admit more than their share.", description: "The leader's log names them. See docs/operating/alerts.md#holdfastquotaclockfast"}}]
      - {eval_time: 30m, alertname: HoldfastQuotaClockFast, exp_alerts: []}

  - interval: 1m
    name: an agent that is cut off and spends a reserve, beside one that nobody asks
    input_series:
      - {series: 'holdfast_agent_lease_left_seconds{job="agent",instance="eu"}', values: '9x10 0x10 9x20'}
      - {series: 'holdfast_agent_pools{job="agent",instance="eu"}', values: '1x40'}
      - {series: 'holdfast_agent_lease_left_seconds{job="agent",instance="idle"}', values: '0x40'}
      - {series: 'holdfast_agent_pools{job="agent",instance="idle"}', values: '0x40'}
      - {series: 'holdfast_agent_reserve_spent_tokens_total{job="agent",instance="eu",pool="api"}', values: '0x10 50x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastAgentCutOff, exp_alerts: []}
      - eval_time: 15m
        alertname: HoldfastAgentCutOff
        exp_alerts: [{exp_labels: {severity: page, job: agent, instance: eu}, exp_annotations: {summary: "The agent eu has no quota leases and admits requests only from reserves.", description: "Its log says why renewals fail. See docs/operating/alerts.md#holdfastagentcutoff"}}]
      - {eval_time: 30m, alertname: HoldfastAgentCutOff, exp_alerts: []}
      - {eval_time: 9m, alertname: HoldfastAgentSpendsReserve, exp_alerts: []}
      - eval_time: 13m
        alertname: HoldfastAgentSpendsReserve
        exp_alerts: [{exp_labels: {severity: ticket, job: agent, instance: eu, pool: api}, exp_annotations: {summary: "The agent eu is spending the reserve of the pool api.", description: "Reconnect it before the reserve is empty. See docs/operating/alerts.md#holdfastagentspendsreserve"}}]
      - {eval_time: 30m, alertname: HoldfastAgentSpendsReserve, exp_alerts: []}
