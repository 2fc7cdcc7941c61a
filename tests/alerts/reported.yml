# For `promtool test rules`: faults that users of the rules saw.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: cluster A has no leader, another cluster in the same Prometheus does
    input_series:
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a0"}', values: '0x60'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="a",instance="a1"}', values: '0x60'}
      - {series: 'holdfast_node_leads{job="holdfast",cluster="b",instance="b0"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: HoldfastNoLeader, exp_alerts: [{exp_labels: {severity: page, cluster: a}, exp_annotations: {summary: "The cluster has no leader and grants nothing.", description: "Check etcd, and run holdfast status on each node. See docs/operating/alerts.md#holdfastnoleader"}}]}
  - interval: 1m
    name: a node has been dead for two days
    input_series:
      - {series: 'holdfast_nodes_alive{job="holdfast",instance="a0"}', values: '3x60 2x2900'}
      - {series: 'holdfast_nodes_expected{job="holdfast",instance="a0"}', values: '3x2961'}
    alert_rule_test:
      - {eval_time: 12h, alertname: HoldfastNodeMissing, exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}]}
      - {eval_time: 48h, alertname: HoldfastNodeMissing, exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, instance: a0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}]}
  - interval: 1m
    name: one UNKNOWN_OUTCOME at an ordinary failover, two days ago
    input_series:
      - {series: 'holdfast_requests_total{job="holdfast",instance="a0",verb="acquire",outcome="UNKNOWN_OUTCOME"}', values: '_x5 1x2900'}
    alert_rule_test:
      - {eval_time: 48h, alertname: HoldfastDefect, exp_alerts: []}
