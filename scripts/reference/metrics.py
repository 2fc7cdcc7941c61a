"""Generates the parts of metrics.md from scrapes of all programs. It needs `etcd` and `openssl` on the path."""

import concurrent.futures
import dataclasses
import re
import secrets

from reference import markup
from reference.programs import GeneratorError, Programs, Servers, request, running_servers

# A metric belongs to the part with the longest prefix that it has after `holdfast_`.
PARTS = {
    "requests": "request wait_duration token_checks overloaded front_denied front_turned_away operations",
    "leases": "grants leases lease_ renewals keepalives revocations wait sessions short_ttl redis recommended holds "
              "shared resources request_ids fencing_token expiry kubernetes",
    "log": "commit batch queue journal accepting log_ epoch state_time shadow snapshot disk audit",
    "cluster": "node alarms etcd log_unknown log_relists",
    "regions": "region",
    "quota": "quota",
    "fronts": "front connections watchers uptime build",
    "certificates": "certificate",
    "gossip": "gossip",
    "agent quota": "agent_requests agent_let_through agent_reserve agent_balance agent_rate agent_burst agent_pools "
                   "agent_lease agent_renewals agent_decisions agent_admitted agent_cached_refusals agent_take "
                   "agent_waiting_takes agent_wasted agent_dropped_charges agent_capped agent_first_lease agent_pool "
                   "agent_local agent_rules agent_uncounted",
    "agent sessions": "agent_process agent_holds agent_sessions agent_links agent_jeopardies agent_expiries agent_log "
                      "agent_let_go agent_cached agent_redis",
    "agent connections": "agent_connections",
    "guard": "guard",
    "orders": "orders",
    "dynamodb": "dynamodb",
}
# A scrape shows the labels of a metric only in its samples, and these metrics have none until a rare event occurs.
# tests/e2e/orders/orders_metrics_test.py causes those events, and compares the labels with the page.
LABELS_OF_RARE_METRICS = {
    "holdfast_agent_uncounted_tokens_total": ["pool"],
    "holdfast_orders_conflicts_total": ["key"],
    "holdfast_orders_decisions_total": ["action"],
    "holdfast_orders_throttles_total": ["key"],
}
FAMILY = re.compile(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)\n(\w.*)?", re.M)
LABEL = re.compile(r'(\w+)="(?:[^"\\]|\\.)*"')


@dataclasses.dataclass
class Metric:
    name: str
    help: str
    kind: str
    labels: list[str] | None  # None while the metric has no sample.


def scrape(address: str) -> dict[str, Metric]:
    return {name: Metric(name, help_text, kind, [label for label in LABEL.findall(sample) if label != "le"]
                         if sample else LABELS_OF_RARE_METRICS.get(name))
            for name, help_text, kind, sample in FAMILY.findall(request(address, "/metrics")[1])}


def scrape_when_complete(servers: Servers, address: str, *late: str) -> dict[str, Metric]:
    """Waits until every metric has a sample, and the `late` ones, which are absent at first, are there."""
    metrics: dict[str, Metric] = {}

    def is_complete() -> bool:
        metrics.update(scrape(address))
        return bool(metrics) and set(late) <= metrics.keys() and all(one.labels is not None for one in metrics.values())

    try:
        servers.wait_until("a sample of every metric", is_complete)
    except GeneratorError as error:
        missing = [name for name in (*late, *metrics) if name not in metrics or metrics[name].labels is None]
        raise GeneratorError(f"{error}: {missing}") from error
    return metrics


def start_node(servers: Servers, grpc: str, http: str) -> None:
    """Starts a node with every feature that has metrics. One etcd serves as its own and as the global tier."""
    etcd, peer = servers.free_address(), servers.free_address()
    servers.start("etcd", "--data-dir=etcd", f"--listen-client-urls=http://{etcd}", f"--listen-peer-urls=http://{peer}",
                  f"--advertise-client-urls=http://{etcd}", f"--initial-advertise-peer-urls=http://{peer}",
                  f"--initial-cluster=default=http://{peer}", "--heartbeat-interval=20", "--election-timeout=200")
    servers.programs.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                         "-subj", "/CN=node", "-keyout", f"{servers.folder}/key", "-out", f"{servers.folder}/cert")
    (servers.folder / "gossip").write_text("0123456789abcdef" * 4)
    settings = ("node.ca=cert", "node.cert=cert", "node.key=key", f"gossip.listen={servers.free_address()}",
                "gossip.key_file=gossip", "snapshot_bytes=1MiB")
    servers.wait_until("etcd", lambda: request(etcd, "/health")[0] == 200)
    servers.start("holdfast", "server", "--data-dir=node", f"--listen={grpc}", f"--http={http}", f"--etcd={etcd}",
                  "--node=node", f"--node-listen={servers.free_address()}", "--region=a", f"--global={etcd}",
                  f"--resp={servers.free_address()}", *(f"--set={setting}" for setting in settings))


def scrape_node_and_agent(servers: Servers) -> dict[str, Metric]:
    grpc, node, agent = servers.free_address(), servers.free_address(), servers.free_address()
    start_node(servers, grpc, node)
    servers.wait_until("the node", lambda: request(node, "/readyz")[0] == 200)
    servers.programs.run("holdfast", "quota", "create", "api", "--rate=1/s", "--burst=1", "--regions=a",
                         f"--endpoints={grpc}", "--timeout=50s")
    servers.programs.run("holdfast", "quota", "create", "plan", "--limit=1/day", f"--endpoints={grpc}")
    (servers.folder / "rules.yaml").write_text("limits: [{name: local, rate: 1/s}]")
    servers.start("holdfast", "agent", f"--endpoints={grpc}", "--region=a", f"--http={agent}", "--sessions",
                  "--socket=agent.sock", "--rules=rules.yaml")
    servers.wait_until("the agent", lambda: request(agent, "/v1/allow", {"pool": "api"}))
    servers.wait_until("a central pool", lambda: request(agent, "/v1/allow", {"pool": "plan"})[0] == 429)

    def send_filler(_: int) -> None:
        """The text is random, because the log is compressed."""
        acquire = {"resource": "filler", "metadata": {"a": secrets.token_urlsafe(750)}}
        request(node, "/v1/elections/campaign", {"acquire": acquire, "value": secrets.token_urlsafe(750)})

    def fill_log() -> bool:
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(send_filler, range(64)))
        return "holdfast_snapshot_age_seconds" in scrape(node)

    servers.wait_until("a snapshot", fill_log)
    return scrape_when_complete(servers, node) | scrape_when_complete(servers, agent)


def scrape_guard(servers: Servers) -> dict[str, Metric]:
    address = servers.free_address()
    servers.start("holdfast", "guard", f"--control={address}")
    return scrape_when_complete(servers, address)


def scrape_orders(servers: Servers) -> dict[str, Metric]:
    address = servers.free_address()
    servers.start("holdfast-orders", "serve", "--data-dir=orders", f"--listen={address}", "--events=events.jsonl",
                  "--check-every=100ms", "--poll-interval=100ms")
    servers.wait_until("the order service", lambda: request(
        address, "/v1/items/rope/receipts", {"quantity": 1}, {"Idempotency-Key": "receipt"}))
    return scrape_when_complete(servers, address, "holdfast_orders_drift_units")


def scrape_dynamodb(servers: Servers) -> dict[str, Metric]:
    address = servers.free_address()
    servers.start("holdfast-dynamodb", "--memory", f"--listen={address}")
    servers.wait_until("the DynamoDB store", lambda: request(
        address, "/", {}, {"X-Amz-Target": "DynamoDB_20120810.ListTables"}))
    return scrape_when_complete(servers, address)


def part_of(name: str) -> str:
    matches = [(len(prefix), part) for part, prefixes in PARTS.items() for prefix in prefixes.split()
               if name.startswith("holdfast_" + prefix)]
    if not matches:
        raise GeneratorError(f"{name} belongs to no part of the page: add its prefix to PARTS")
    return max(matches)[1]


def generate(programs: Programs) -> dict[str, str]:
    rows: dict[str, list[list[str]]] = {}
    for scrape_program in (scrape_node_and_agent, scrape_guard, scrape_orders, scrape_dynamodb):
        with running_servers(programs) as servers:
            for name, metric in sorted(scrape_program(servers).items()):
                labels = ", ".join(f"`{label}`" for label in metric.labels or [])
                rows.setdefault(part_of(name), []).append([f"`{name}`", metric.kind, labels,
                                                           markup.sentence(metric.help)])
    return {part: markup.table(["Name", "Type", "Labels", "Meaning"], rows[part]) for part in rows}
