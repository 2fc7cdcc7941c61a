"""Says which slow checks concern which files. A file belongs to the first area that matches it."""

import re
from typing import NamedTuple

EVERYTHING = "*"


class Area(NamedTuple):
    name: str
    paths: str  # A regular expression for the beginning of a path.
    direct: str = ""  # Expressions for the beginnings of the names of checks, with the most direct one first.
    products: str = ""  # Labels of tests/selection.cmake, or EVERYTHING. Their checks come first in a turn.


AREAS = (
    Area("the Kubernetes guide", r"docs/guides/kubernetes|scripts/install_client_go",
         "e2e.(kubernetes_guide|manual_kubernetes|pages)"),
    Area("the testing guide", r"docs/guides/testing", "e2e.client_testing_guide"),
    Area("the manual", r"docs/|(?!clients/|examples/).*\.md$",
         "e2e.(manual_reference|pages|reference_pages|when_not_to)"),
    Area("the benchmarks", r"bench/|scripts/train_profile|src/(programs/bench|tools/(bench|load|orders_bench))/",
         "benchmarks e2e.bench bench"),
    Area("the fuzzers", r"tests/fuzz/|.*_fuzz\.cc$", "fuzz"),
    Area("the integration tests", r"tests/integration/", "integration_"),
    Area("the tests' library", r"tests/e2e/lib/", "e2e.harness", EVERYTHING),
    Area("the tests' etcd", r"scripts/(install_etcd|debian_suites)|tests/e2e/CMakeLists",
         "e2e.cluster_etcd e2e.cluster$", EVERYTHING),
    Area("the generated pages", r"scripts/(reference/|generate_docs)", "e2e.(manual_reference|reference_pages)"),
    Area("the formal models", r"models/|scripts/check_models", "lint.check_models model.formal"),
    Area("the deployed cluster", r"examples/haproxy/|tests/e2e/deployed/|console/test/browser/deployed",
         "e2e.deployed_(smoke|faults|shared_locks) e2e.deployed_conformance"),
    # These need no direct checks. The fixed part runs the unit tests, and plan.py finds changed slow tests.
    Area("other tests",
         r"tests/(e2e|cluster|crash|model|old_logs|scenario|trial_part)/|.*_test\.cc$|tests/[^/]*\.(txt|py)$"),
    Area("the order simulator", r"src/tools/orders_sim/", "sim.orders"),
    Area("the simulator", r"tests/sim/|src/tools/(sim|check|scheduler)/", "sim[.].*traces e2e.verify sim[.](?!orders)"),

    Area("the order service", r"src/(orders|programs/orders|tools/demo/orders|common/(csv|fetch))/",
         "e2e.orders e2e.manual_(.*order|carts|stock|webhooks) orders_sim sim.orders", "orders"),
    Area("the store", r"src/(dynamodb|programs/dynamodb)/", "e2e.dynamodb e2e.orders_(api|dynamodb)",
         "dynamodb orders"),
    Area("the console", r"console/|src/service/console/|src/tools/demo/console/", "e2e.console e2e.inspection_ui",
         "console"),
    Area("the examples for other systems", r"examples/(redis|kubernetes|nginx|caddy|traefik|envoy|quota)/",
         "e2e.(guards_examples|kubernetes_apiserver|reverse_proxies|agent_envoy|quota_simulate)"),
    Area("the sample stock files", r"examples/stock/", "e2e.orders_csv"),
    Area("the client libraries", r"clients/|examples/|scripts/(wire|generate_wire)",
         "e2e.conformance e2e.client_ e2e.deployed_faults e2e.examples e2e.openapi e2e.guards_shared", "clients"),
    Area("restores", r"src/(service/(restore/|server/(new_log|revocation_))|programs/holdfast/restore_)",
         "e2e.(lost_(server|cluster)|restore|chaos_restores)$ e2e.(directory|cluster_recover|own_etcd_recovery)$",
         "locks regions"),
    Area("unattended operation", r"src/service/(server/(api_cert|backup_|disk_|machine_)|observe/audit)|"
         r"src/programs/holdfast/(audit|certificate)_|tests/e2e/cluster/soak",
         "e2e.(unattended|lost_server|live_files|cluster_day_two)$ e2e.own_etcd_(unattended|replace_ca|soak)", "locks"),
    Area("backups over the API", r"src/.*(/backup_|_backup)", "e2e.(cluster_backup_api|rights_paths|chaos_restores)$",
         "locks"),
    Area("the C++ client", r"src/client/", "integration_library e2e.conformance_cpp e2e.(lock|terminal|library)$ "
         "e2e.lock_shared e2e.run_once e2e.deployed_faults",
         "clients locks agent quota"),
    Area("the guards", r"guards/|src/guard/", "e2e.guard", "fencing"),
    Area("the agent", r"src/(agent|gossip|service/relay)/", "e2e.(agent|gossip|limiter) e2e.shortage_agent cluster "
         "sim.(agents|mixed)", "agent quota"),
    Area("rate limits", r"src/(service/(core/)?(quota|central)|service/limits|tools/(quota_sim|demo/quota))/",
         "e2e.(quota|central|limiter|agent$) quota_sim sim.mixed", "quota"),
    Area("regions", r"src/(service/(core/domains|region)|tools/demo/regions)/",
         "e2e.(.*_)?regions cluster sim.(regions|mixed)", "regions"),
    Area("Redis locks", r"src/service/(redis_locks|core/keys|front/resp)/",
         "e2e.(resp|redis|redlock|scripts|large_tokens)", "fencing locks"),
    Area("Kubernetes Leases", r"src/service/(core/)?kubernetes/", "e2e.kubernetes", "fencing"),
    Area("administration", r"src/(admin/|programs/holdfast/admin_)",
         "admin_testing e2e.own_etcd_(members|folders|replace_ca) e2e.regions_(runbooks|growth|sites) e2e.identities",
         "locks regions"),
    Area("the supervisor", r"src/(service/cluster/|programs/holdfast/(cluster|bootstrap)_)",
         "e2e.own_etcd e2e.manual_(cluster|secure_setup)$ e2e.(chart_(founding|rollouts)|tarball)", "locks"),
    Area("the etcd client", r"src/service/replication/etcd/",
         "integration_etcd e2e.cluster_(access|etcd_life|faults_etcd|etcd_upgrade)$ "
         "e2e.(cluster|rotation|secure_cluster)$ e2e.cluster_(went_back|day_two|faults_links)$", "locks regions"),
    Area("replication", r"src/service/replication/", "e2e.cluster(?!_sessions) cluster sim.seeds$ e2e.chaos$ "
         "e2e.deployed_(faults|shared_locks) e2e.regions_shared_locks e2e.own_etcd_(whole_copies|chaos|bit_rot)",
         "locks regions"),
    Area("the journal", r"src/(service/(journal|codec)|common/storage)/",
         "crash e2e.(journal|durability|directory|faults_restart|restore|live_files) sim.seeds$", EVERYTHING),
    Area("jobs that run once", r"src/service/(core/runs/|api/run_table|engine/(period_checks|time_zones))",
         "e2e.(run_once|clock|rights_paths)$ sim.mixed model$", "locks clients"),
    Area("identities", r"src/.*(/identit(ies|y_)|/access_control)",
         "e2e.(.*identities|rights_paths)$", "locks"),
    Area("searches", r"src/service/core/inspection/", "e2e.inspection", "console locks"),
    Area("recovery", r"src/(service/(core/recovery|restore)/|programs/holdfast/restore_)",
         "e2e.(restore|lost_(server|cluster)|cluster_(recover|went_back)|chaos_restores)$ sim.mixed", EVERYTHING),
    Area("the lock core", r"src/service/(core|engine)/",
         "integration_(server|library) e2e.(verbs|verify|restore|cluster|request_id|clock|vanished)$ sim.mixed "
         "sim.(traces|planted|seeds) e2e.faults e2e.cluster_faults_locks scenario model$ trial_part", EVERYTHING),
    Area("access control and TLS",
         r"src/(service/rights/|common/(auth/|tls/|base/(text|token)_file|net/socket_owner|http/request_origin))",
         "e2e.(.*_)?(access|identities|rights|security|rotation|revocation|tls) e2e.(local_accounts|unlisted_callers)",
         EVERYTHING),
    Area("limits on connections", r"src/common/(net/|grpc/grpc_listener)",
         "e2e.(unauthenticated_flood|shortage_|reserve|idle_connections)", EVERYTHING),
    Area("metrics and alerts", r"src/(service/observe|common/metrics)/|deploy/(prometheus|grafana)/|tests/alerts/",
         "e2e.(.*metrics|audit|alerts|manual_reference)", "locks"),
    Area("HTTP and gRPC", r"src/(common/(http|grpc)|service/front/grpc)/",
         "e2e.(grpc_protocol|http|reserve|one_address|front_threads|cluster_drain|agent_envoy|orders_api) "
         "integration_server e2e.unauthenticated_flood",
         EVERYTHING),
    Area("the server", r"src/service/|proto/",
         "integration_s e2e.(http|openapi|bad_input|config|one_address|rights_paths|cluster$|exit|shortage_server) "
         "e2e.(reserve|revocation|slow_readers|cluster_drain|front_threads) e2e.deployed_(smoke|faults) "
         "e2e.shared_fronts", EVERYTHING),
    Area("the command line", r"src/(programs/holdfast|common/(cmdline|settings)|tools/(verify|demo))/",
         "e2e.(verbs|lock|arguments|flag_convention|config|quota_.*cli|manual_reference|verify|demo)$ "
         "e2e.lock_shared", EVERYTHING),
    Area("packaging", r"deploy/|Dockerfile|scripts/(release/|make_release)|src/programs/launcher/",
         "e2e.(deploy|release|chart|compose|image|tarball|package|secure_cluster)"),
    Area("the build", r"cmake/|CMake", "e2e.(library|embed|package)", EVERYTHING),
    Area("common code", r"src/common/",
         "integration_server e2e.(http|cluster|agent|orders_api|exit|host_settings)$", EVERYTHING),
    Area("other files", r"", "", EVERYTHING),
)


def area_of(path: str) -> Area:
    return next(area for area in AREAS if re.match(area.paths, path))


def stale_patterns(names: list[str]) -> list[str]:
    """Returns the expressions that match no check, as happens when a test is renamed."""
    return [pattern for area in AREAS for pattern in area.direct.split()
            if not any(re.match(pattern, name) for name in names)]
