# For `promtool test rules`: two regions of two nodes, of which only the leader serves and has alarms.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 1m
    name: region a loses a voter, then the tier, then a promise; b has a short alarm and no domain
    input_series:
      - {series: 'holdfast_region_alarms{job="holdfast",cluster="a",instance="a0"}', values: '0x9 1x30'}
      - {series: 'holdfast_region_alarms{job="holdfast",cluster="b",instance="b0"}', values: '0x9 1 0x30'}
      - {series: 'holdfast_region_domains_in_failsafe{job="holdfast",cluster="a",instance="a0"}', values: '0x19 2x9 0x10'}
      - {series: 'holdfast_region_domains_owned{job="holdfast",cluster="a",instance="a0"}', values: '2x40'}
      - {series: 'holdfast_region_domains_owned{job="holdfast",cluster="a",instance="a1"}', values: '2x40'}
      - {series: 'holdfast_region_domains_owned{job="holdfast",cluster="b",instance="b0"}', values: '0x40'}
      - {series: 'holdfast_region_domains_served{job="holdfast",cluster="a",instance="a0"}', values: '2x29 0x10'}
      - {series: 'holdfast_region_domains_served{job="holdfast",cluster="a",instance="a1"}', values: '0x40'}
      - {series: 'holdfast_region_domains_served{job="holdfast",cluster="b",instance="b0"}', values: '0x40'}
      - {series: 'holdfast_region_promotions_total{job="holdfast",cluster="b",instance="b0"}', values: '0x35 1x4'}
    alert_rule_test:
      - {eval_time: 11m, alertname: HoldfastRegionAlarm, exp_alerts: []}
      - eval_time: 16m
        alertname: HoldfastRegionAlarm
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "The region of a0 has an alarm.", description: "Run holdfast region status for the details. See docs/operating/alerts.md#holdfastregionalarm"}}]
      - {eval_time: 19m, alertname: HoldfastRegionInFailsafe, exp_alerts: []}
      - eval_time: 22m
        alertname: HoldfastRegionInFailsafe
        exp_alerts: [{exp_labels: {severity: page, job: holdfast, cluster: a, instance: a0}, exp_annotations: {summary: "2 domains are served in failsafe mode, without the global tier.", description: "Another failure will stop them. See docs/operating/alerts.md#holdfastregioninfailsafe"}}]
      - {eval_time: 29m, alertname: HoldfastDomainNotServed, exp_alerts: []}
      - eval_time: 32m
        alertname: HoldfastDomainNotServed
        exp_alerts: [{exp_labels: {severity: page, cluster: a}, exp_annotations: {summary: "2 domains of this region are not being served.", description: "Run holdfast region status here and in another region. See docs/operating/alerts.md#holdfastdomainnotserved"}}]
      - {eval_time: 35m, alertname: HoldfastDomainPromoted, exp_alerts: []}
      - eval_time: 38m
        alertname: HoldfastDomainPromoted
        exp_alerts: [{exp_labels: {severity: ticket, job: holdfast, cluster: b, instance: b0}, exp_annotations: {summary: "The region of b0 has taken over a domain from an unresponsive region.", description: "The domain's locks were lost. See docs/operating/alerts.md#holdfastdomainpromoted"}}]
