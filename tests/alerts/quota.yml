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

  - interval: 1m
    name: central pools and local limits have trouble from minute 11, which ends by minute 21
    input_series:
      - {series: 'holdfast_quota_central_requests_total{job="holdfast",instance="a0",pool="api",result="key_limit"}', values: '0x10 5x30'}
      - {series: 'holdfast_quota_central_keys{job="holdfast",instance="a0"}', values: '0x10 7000000x10 0x20'}
      - {series: 'holdfast_quota_central_keys_max{job="holdfast",instance="a0"}', values: '8000000x40'}
      - {series: 'holdfast_agent_decisions_total{job="agent",instance="eu",mode="central",pool="api",result="unavailable"}', values: '0x10 1+5x9 50x20'}
      - {series: 'holdfast_agent_local_evictions_total{job="agent",instance="eu"}', values: '0x10 5x30'}
      - {series: 'holdfast_agent_rules_reload_failed{job="agent",instance="eu"}', values: '0x10 1x10 0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastQuotaKeyLimit, exp_alerts: []}
      - eval_time: 14m
        alertname: HoldfastQuotaKeyLimit
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, instance: a0, pool: api, result: key_limit}, exp_annotations: {summary: "The central pool api refuses new keys.", description: "Find out whether it is a flood, or raise the pool's max-keys. See docs/operating/alerts.md#holdfastquotakeylimit"}}]
      - {eval_time: 30m, alertname: HoldfastQuotaKeyLimit, exp_alerts: []}
      - {eval_time: 9m, alertname: HoldfastQuotaKeysFilling, exp_alerts: []}
      - eval_time: 14m
        alertname: HoldfastQuotaKeysFilling
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Central pools hold more than 80% of the keys that the service allows.", description: "At the limit, every per-key pool refuses new keys. See docs/operating/alerts.md#holdfastquotakeysfilling"}}]
      - {eval_time: 30m, alertname: HoldfastQuotaKeysFilling, exp_alerts: []}
      - {eval_time: 9m, alertname: HoldfastAgentCannotDecide, exp_alerts: []}
      - eval_time: 14m
        alertname: HoldfastAgentCannotDecide
        exp_alerts: [{exp_labels: {severity: page, job: agent, instance: eu, mode: central, pool: api, result: unavailable}, exp_annotations: {summary: "The agent eu gets no decisions for the central pool api.", description: "It refuses these requests, or admits them without a limit. See docs/operating/alerts.md#holdfastagentcannotdecide"}}]
      - {eval_time: 30m, alertname: HoldfastAgentCannotDecide, exp_alerts: []}
      - {eval_time: 9m, alertname: HoldfastAgentEvictsKeys, exp_alerts: []}
      - eval_time: 14m
        alertname: HoldfastAgentEvictsKeys
        exp_alerts: [{exp_labels: {severity: ticket, job: agent, instance: eu}, exp_annotations: {summary: "The agent eu evicts keys of local limits.", description: "An evicted key can spend its burst again. Raise local-max-keys. See docs/operating/alerts.md#holdfastagentevictskeys"}}]
      - {eval_time: 30m, alertname: HoldfastAgentEvictsKeys, exp_alerts: []}
      - {eval_time: 9m, alertname: HoldfastAgentBadRules, exp_alerts: []}
      - eval_time: 14m
        alertname: HoldfastAgentBadRules
        exp_alerts: [{exp_labels: {severity: ticket, job: agent, instance: eu}, exp_annotations: {summary: "The agent eu cannot load its changed rules.", description: "It uses the previous rules, and would not start with the new ones. See docs/operating/alerts.md#holdfastagentbadrules"}}]
      - {eval_time: 30m, alertname: HoldfastAgentBadRules, exp_alerts: []}
