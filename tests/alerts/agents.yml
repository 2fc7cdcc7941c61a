# For `promtool test rules`: certificates, the sessions of agents, and gossip.
rule_files: [../../deploy/prometheus/alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 1m
    name: a certificate has 20 days left, then 10 days, then 12 hours, and is replaced
    input_series:
      - {series: 'holdfast_certificate_left_seconds{instance="n0",option="tls.cert"}', values: '1728000x9 864000x19 43200x9 7776000x9'}
      - {series: 'holdfast_certificate_left_seconds{instance="n0",option="node.cert"}', values: '7776000x49'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastCertificateExpiresSoon, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastCertificateExpiresSoon
        exp_alerts: [{exp_labels: {severity: ticket, instance: n0, option: tls.cert}, exp_annotations: {summary: "The certificate tls.cert of n0 expires in less than 14 days.", description: "Replace the file. No restart is needed. See docs/operating/alerts.md#holdfastcertificateexpiressoon"}}]
      - {eval_time: 25m, alertname: HoldfastCertificateExpiring, exp_alerts: []}
      - eval_time: 38m
        alertname: HoldfastCertificateExpiring
        exp_alerts: [{exp_labels: {severity: page, instance: n0, option: tls.cert}, exp_annotations: {summary: "The certificate tls.cert of n0 expires within a day or has expired.", description: "Replace the file now. No restart is needed. See docs/operating/alerts.md#holdfastcertificateexpiring"}}]
      - {eval_time: 41m, alertname: HoldfastCertificateExpiring, exp_alerts: []}
      - {eval_time: 41m, alertname: HoldfastCertificateExpiresSoon, exp_alerts: []}

  - interval: 1m
    name: a session is in jeopardy between two scrapes; later one expires; another agent restarts
    input_series:
      - {series: 'holdfast_agent_jeopardies_total{instance="web-7"}', values: '0x9 1x19 2x19'}
      - {series: 'holdfast_agent_expiries_total{instance="web-7"}', values: '0x30 1x18'}
      - {series: 'holdfast_agent_jeopardies_total{instance="web-8"}', values: '3x9 0x39'}
      - {series: 'holdfast_agent_expiries_total{instance="web-8"}', values: '1x9 0x39'}
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastAgentInJeopardy, exp_alerts: []}
      - eval_time: 11m
        alertname: HoldfastAgentInJeopardy
        exp_alerts: [{exp_labels: {severity: ticket, instance: web-7}, exp_annotations: {summary: "The agent web-7 could not renew a session in time.", description: "Its processes had to stop relying on their locks. See docs/operating/alerts.md#holdfastagentinjeopardy"}}]
      - {eval_time: 11m, alertname: HoldfastAgentSessionExpired, exp_alerts: []}
      - {eval_time: 25m, alertname: HoldfastAgentInJeopardy, exp_alerts: []}
      - eval_time: 32m
        alertname: HoldfastAgentSessionExpired
        exp_alerts: [{exp_labels: {severity: page, instance: web-7}, exp_annotations: {summary: "A session of the agent web-7 has expired, and its locks are lost.", description: "Check the work that ran under those locks. See docs/operating/alerts.md#holdfastagentsessionexpired"}}]
      - {eval_time: 45m, alertname: HoldfastAgentSessionExpired, exp_alerts: []}

  - interval: 1m
    name: in cluster a one member gets another key and stays alone; in b one is slow, and one restarts
    input_series:
      - {series: 'holdfast_gossip_members{cluster="a",instance="a0",state="alive"}', values: '3x9 2x29'}
      - {series: 'holdfast_gossip_members{cluster="a",instance="a0",state="dead"}', values: '0x9 1x29'}
      - {series: 'holdfast_gossip_members{cluster="a",instance="a1",state="alive"}', values: '3x9 2x29'}
      - {series: 'holdfast_gossip_members{cluster="a",instance="a1",state="dead"}', values: '0x9 1x29'}
      - {series: 'holdfast_gossip_members{cluster="a",instance="a2",state="alive"}', values: '3x9 1x29'}
      - {series: 'holdfast_gossip_members{cluster="a",instance="a2",state="dead"}', values: '0x9 2x29'}
      - {series: 'holdfast_gossip_refused_total{cluster="a",instance="a0"}', values: '0x9 60+60x29'}
      - {series: 'holdfast_gossip_members{cluster="b",instance="b0",state="alive"}', values: '2x9 1x2 2x26'}
      - {series: 'holdfast_gossip_members{cluster="b",instance="b0",state="dead"}', values: '0x9 1x2 0x26'}
      - {series: 'holdfast_gossip_refused_total{cluster="b",instance="b0"}', values: '0x9 1x29'}
      - {series: 'holdfast_gossip_health{cluster="b",instance="b0"}', values: '0x9 7x2 0x26'}
      - {series: 'holdfast_gossip_health{cluster="b",instance="b1"}', values: '0x9 5x29'}
    alert_rule_test:
      - {eval_time: 13m, alertname: HoldfastGossipMemberDead, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastGossipMemberDead
        exp_alerts: [{exp_labels: {severity: ticket, cluster: a}, exp_annotations: {summary: "A gossip member has stopped responding without leaving.", description: "Run holdfast members to see which one. See docs/operating/alerts.md#holdfastgossipmemberdead"}}]
      - {eval_time: 13m, alertname: HoldfastGossipIsolated, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastGossipIsolated
        exp_alerts: [{exp_labels: {severity: ticket, cluster: a, instance: a2, state: alive}, exp_annotations: {summary: "a2 cannot reach any other gossip member.", description: "Check UDP connectivity, the join addresses and the key. See docs/operating/alerts.md#holdfastgossipisolated"}}]
      - {eval_time: 13m, alertname: HoldfastGossipRefused, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastGossipRefused
        exp_alerts: [{exp_labels: {severity: ticket, cluster: a, instance: a0}, exp_annotations: {summary: "a0 is receiving gossip that it cannot verify or parse.", description: "Its log names the sender. See docs/operating/alerts.md#holdfastgossiprefused"}}]
      - {eval_time: 13m, alertname: HoldfastGossipUnhealthy, exp_alerts: []}
      - eval_time: 25m
        alertname: HoldfastGossipUnhealthy
        exp_alerts: [{exp_labels: {severity: ticket, cluster: b, instance: b1}, exp_annotations: {summary: "b1 is missing responses to its gossip probes.", description: "Check CPU and packet loss on its machine. See docs/operating/alerts.md#holdfastgossipunhealthy"}}]

  - interval: 1m
    name: an agent's disk is full for a while, and a server and an agent each refuse connections once
    input_series:
      - {series: 'holdfast_agent_sessions_saved{instance="web-7"}', values: '1x9 0x9 1x19'}
      - {series: 'holdfast_connections_refused_total{instance="n0",listener="resp",reason="limit"}', values: '0x9 40x29'}
      - {series: 'holdfast_agent_connections_refused_total{instance="web-7",listener="socket",reason="descriptors"}', values: '0x29 3x9'}
    alert_rule_test:
      - {eval_time: 12m, alertname: HoldfastAgentCannotSave, exp_alerts: []}
      - eval_time: 18m
        alertname: HoldfastAgentCannotSave
        exp_alerts: [{exp_labels: {severity: ticket, instance: web-7}, exp_annotations: {summary: "The agent web-7 cannot write its session file.", description: "A restart would lose its locks. Free space in its data directory. See docs/operating/alerts.md#holdfastagentcannotsave"}}]
      - eval_time: 12m
        alertname: HoldfastConnectionsRefused
        exp_alerts: [{exp_labels: {severity: ticket, instance: n0}, exp_annotations: {summary: "n0 is refusing connections.", description: "It has reached a connection limit or has run out of file descriptors. See docs/operating/alerts.md#holdfastconnectionsrefused"}}]
      - {eval_time: 25m, alertname: HoldfastConnectionsRefused, exp_alerts: []}
      - eval_time: 32m
        alertname: HoldfastConnectionsRefused
        exp_alerts: [{exp_labels: {severity: ticket, instance: web-7}, exp_annotations: {summary: "web-7 is refusing connections.", description: "It has reached a connection limit or has run out of file descriptors. See docs/operating/alerts.md#holdfastconnectionsrefused"}}]
