"""Which folder of src/ may include which. scripts/check_structure.py enforces these tables.

A row names a folder and what it may use besides itself. A name stands for that folder and everything
below it. An include must be allowed by the row of its top directory in ARROWS and, if there is one, by
the most specific row in NARROW_ARROWS. Every folder may use common/base. `proto` is the code that is
generated from proto/.
"""

# `tools` and `programs` have no row as a whole, so that each of their folders must name what it uses.
ARROWS: dict[str, str] = {
    "common": "",
    "gossip": "common proto",
    "guard": "common",
    "dynamodb": "common",
    "client": "common proto",
    "service": "common proto gossip",
    "orders": "common client dynamodb",
    "agent": "common proto gossip client service",
    "admin": "common client service",

    "tools/check": "service/core",
    "tools/verify": "common/plot client/library service/core tools/check",
    "tools/scheduler": "common/cmdline client/library service/core",
    "tools/sim": "common/storage common/cmdline gossip/protocol client/library client/bucket service/core "
                 "service/codec service/journal service/engine service/replication service/region service/quota "
                 "service/redis_locks service/relay service/limits agent/limiter agent/sessions tools/check "
                 "tools/scheduler tools/quota_sim common/auth service/rights service/front",
    "tools/orders_sim": "common/cmdline common/json dynamodb/values dynamodb/keyspace orders/core orders/store "
                        "tools/scheduler",
    "tools/quota_sim": "common/csv common/plot client/bucket service/core service/quota tools/scheduler",
    "tools/load": "common/process",
    "tools/bench": "common proto client/library service/cluster tools/load",
    "tools/orders_bench": "common tools/load tools/demo/orders",
    "tools/demo": "common client",
    "tools/demo/orders": "common orders tools/demo tools/load",

    "programs/holdfast": "common client admin guard service/core service/codec service/journal service/engine "
                         "service/replication service/server service/cluster service/limits service/console "
                         "service/restore agent/daemon tools/demo tools/verify tools/quota_sim",
    "programs/bench": "common tools/bench tools/load programs/holdfast",
    "programs/dynamodb": "common dynamodb",
    "programs/launcher": "",
    "programs/orders": "common orders tools/demo tools/load tools/orders_bench",
}

# These folders decide, or are linked into users' programs. Their rows keep sockets and threads out.
NARROW_ARROWS: dict[str, str] = {
    "common/base": "",
    "gossip/protocol": "",
    "dynamodb/values": "",
    "dynamodb/expression": "dynamodb/values",
    "dynamodb/keyspace": "",
    "dynamodb/items": "dynamodb/values dynamodb/expression dynamodb/keyspace",
    "dynamodb/protocol": "common/json dynamodb/values dynamodb/expression dynamodb/keyspace dynamodb/items",
    "client/bucket": "",
    "client/library": "proto client/bucket",
    "service/core": "",
    "service/codec": "common/compression service/core",
    "service/journal": "common/compression common/storage",
    "service/engine": "common/storage service/core service/codec service/journal",
    "service/replication": "common/storage service/core service/codec service/journal service/engine",
    "service/replication/etcd": "common service/replication",
    "service/replication/peers": "common proto service/core service/codec service/engine service/replication",
    "service/restore": "common/storage service/core service/journal service/engine service/replication",
    "service/cluster": "",
    "service/cluster/supervisor": "common proto service/cluster service/core service/journal service/replication "
                                  "service/server",
    "service/cluster/bootstrap": "common",
    "service/cluster/setup": "common service/cluster service/core service/journal service/replication service/server",
    "service/rights": "common/auth service/core",
    "service/region": "service/core service/codec service/journal service/engine service/replication",
    "service/quota": "common/metrics service/core service/engine",
    "service/redis_locks": "service/core service/engine",
    "service/kubernetes": "common/http service/core service/engine",
    "service/relay": "common/auth service/core service/codec service/engine service/rights",
    "service/limits": "service/core",
    "service/console": "common/http",
    "service/observe": "common proto service/core service/engine",
    "service/api": "common proto service/core service/engine service/rights service/observe service/quota",
    "service/api/json": "common/json proto",
    "admin/plan": "client/library service/cluster",
    "orders/core": "common/json dynamodb/values",
    "agent/sessions": "common/auth service/core service/codec service/engine service/rights service/relay",
}

# Test doubles lie in folders named `testing`. Only tests and these folders may include them.
SIMULATORS = ("tools/sim", "tools/orders_sim")
# The unit tests of any folder may use the checkers as well.
FOR_TESTS = "tools/check"


def is_within(folder: str, parent: str) -> bool:
    return folder == parent or folder.startswith(parent + "/")


def row_of(folder: str, table: dict[str, str]) -> str | None:
    """The key of the most specific row that covers the folder."""
    keys = [key for key in table if is_within(folder, key)]
    return max(keys, key=len) if keys else None


def may_use(folder: str, used: str, in_test: bool) -> bool:
    """Whether a file of `folder`, which must have a row in ARROWS, may include a header of `used`."""
    if used == "common/base" or (in_test and is_within(used, FOR_TESTS)):
        return True
    if used.endswith("/testing") and not (in_test or folder.endswith("/testing") or folder in SIMULATORS):
        return False
    for table in (ARROWS, NARROW_ARROWS):
        key = row_of(folder, table)
        if key is not None and not any(is_within(used, name) for name in (key, *table[key].split())):
            return False
    return True


def find_cycle(uses: dict[str, set[str]]) -> list[str]:
    """Returns libraries that use each other in a circle, with the first one repeated, or an empty list."""
    done: set[str] = set()

    def visit(path: list[str]) -> list[str]:
        for used in sorted(uses.get(path[-1], set()) - done):
            cycle = path[path.index(used):] + [used] if used in path else visit(path + [used])
            if cycle:
                return cycle
        done.add(path[-1])
        return []

    return next((cycle for start in sorted(uses) if (cycle := visit([start]))), [])
