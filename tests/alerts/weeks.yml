# For `promtool test rules`: what is remembered for weeks, evaluated once an hour.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 1h
tests:
  - interval: 1h
    name: a node of an older release misses another one for weeks, and is restarted meanwhile
    input_series:
      - {series: 'holdfast_nodes_alive{job="holdfast",cluster="a",instance="a0"}', values: '3x48 2x200 stale 2x420'}
      - {series: 'holdfast_nodes_alive{job="holdfast",cluster="b",instance="b0"}', values: '3x670'}
    alert_rule_test:
      - {eval_time: 48h, alertname: HoldfastNodeMissing, exp_alerts: []}
      - eval_time: 660h
        alertname: HoldfastNodeMissing
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "Only 2 nodes of the cluster are alive.", description: "A node is down or cannot reach etcd. See docs/operating/alerts.md#holdfastnodemissing"}}]
