"""The steps of the recordings. Each one uses a feature in a way that depends on an old rule.

A step checks only that it has set up what it meant to. What the server makes of that is recorded.
"""

import time

from recorder import Json, Recorder, expect, wait_until

DAY = 86400
# A bucket with this rate gains no whole thousandth of a token while it is recorded or tested.
SLOW_RATE = {"tokens": 1000, "period_seconds": 1_000_000_000}


def raise_level(server: Recorder, level: int) -> None:
    response = server.post("feature-level/set", level=level)
    expect(response.get("accepted"), response)


def create_namespace(server: Recorder, name: str, **policy: str) -> None:
    response = server.post("namespaces/create", name=name, policy=policy)
    expect(response.get("outcome") == "OK", response)


def acquire(server: Recorder, namespace: str, resource: str, owner: str) -> Json:
    response = server.post("locks/acquire", namespace=namespace, resource=resource, owner=owner, ttl="600s")
    expect("granted" in response, response)
    granted: Json = response["granted"]
    return granted


def hold(server: Recorder, namespace: str, resource: str, owner: str) -> None:
    server.add_fact("holder", namespace, resource, owner, acquire(server, namespace, resource, owner)["fencing_token"])


def hold_locks(server: Recorder) -> None:
    """Also creates a namespace, whose share of the pools and keys depends on the level."""
    create_namespace(server, "shop")
    released = acquire(server, "shop", "orders/42", "worker-1")
    server.post("locks/release", namespace="shop", resource="orders/42", lease_id=released["lease_id"])
    hold(server, "shop", "orders/42", "worker-2")
    hold(server, "default", "nightly-report", "worker-3")
    policy = server.get("namespaces/get", name="shop")["policy"]
    server.add_fact("share", "shop", policy.get("quota_share_percent", 100))


def delete_namespace_in_lock_delay(server: Recorder) -> None:
    """Only 0.1.0 admits this. The lock is then granted in a new namespace of the same name."""
    create_namespace(server, "staging", lock_delay="600s")
    lock = {"namespace": "staging", "resource": "deploy"}
    server.post("locks/acquire", **lock, owner="worker-1", ttl="1s")
    wait_until(lambda: server.get("locks/describe", **lock)["state"] == "IN_DELAY", "the lock-delay")
    response = server.post("namespaces/delete", name="staging")
    expect(response.get("outcome") == "OK", response)
    create_namespace(server, "staging")
    hold(server, "staging", "deploy", "worker-2")


def end_waits(server: Recorder) -> None:
    """Cancels a waiter and a request that has not arrived, lets a waiter be dropped, and retries all three."""
    create_namespace(server, "queue", detach_grace="0.2s")
    hold(server, "queue", "printer", "worker-1")
    lock = {"namespace": "queue", "resource": "printer"}

    def has_waiter() -> bool:
        return int(server.get("locks/describe", **lock).get("queue_length", 0)) > 0

    for name in ("cancelled", "dropped"):
        connection = server.send("locks/acquire", **lock, owner=name, request_id=name, wait="60s")
        wait_until(has_waiter, "a waiter")
        if name == "cancelled":
            server.post("locks/cancel", **lock, owner=name, request_id=name)
        connection.close()
        wait_until(lambda: not has_waiter(), "the waiter to leave")
    server.post("locks/cancel", **lock, owner="early", request_id="early")
    for name in ("cancelled", "dropped", "early"):
        response = server.post("locks/acquire", **lock, owner=name, request_id=name, wait="60s")
        expect("granted" not in response, response)


def recover(server: Recorder) -> None:
    """0.1.0 logs this as RecoverState. No lock is granted afterwards."""
    server.stop()
    server.run_on_directory("recover", "--token-floor", "1000")
    server.start()


def lease_quota(server: Recorder) -> None:
    """One agent leaves with an empty balance, which empties the pool's pot. Then another one gets a lease."""
    spec = {"limit": {"rate": 100_000, "burst": 100_000}, "regions": [{"name": "eu", "weight": 1}], "lease": "60s"}
    response = server.post("quota/set", pool="search", spec=spec)
    expect(response.get("accepted"), response)
    lease_share(server, "agent-1")
    server.post("quota/leave", agent="agent-1", start=1, balances=[{"pool": "search", "tokens": 0}])
    lease_share(server, "agent-2")


def lease_share(server: Recorder, agent: str) -> None:
    demand = [{"pool": "search", "rate": 100_000, "peak": 100_000, "largest_cost": 1000}]
    request = {"agent": agent, "region": "eu", "start": 1, "first": True, "demand": demand}
    offers: list[Json] = []

    def has_offer() -> bool:
        offers[:] = server.post("quota/renew", **request)["renewed"].get("offers", [])
        return bool(offers)

    wait_until(has_offer, "an offer")
    server.post("quota/renew", **request, receipts=[{"pool": "search", "epoch": offers[0]["epoch"]}])


def set_pool(server: Recorder, pool: str, **spec: object) -> None:
    response = server.post("quota/central/set", pool=pool, spec=dict(spec, per_key=True))
    expect(response.get("accepted"), response)


def set_plan(server: Recorder, pool: str, key: str, **plan: object) -> None:
    response = server.post("quota/central/set-plans", pool=pool, changes=[{"key": key, "plan": plan}])
    expect(response.get("accepted"), response)


def take(server: Recorder, pool: str, key: str, tokens: int, **more: object) -> Json:
    response = server.post("quota/take", prices=[{"pool": pool, "key": key, "cost": tokens * 1000, **more}])
    expect(response.get("admitted"), response)
    result: Json = response["results"][0]
    return result


def note_balance(server: Recorder, pool: str, key: str) -> None:
    bucket = server.get("quota/central/describe", pool=pool, key=key)["bucket"]
    server.add_fact("balance", pool, key, bucket.get("remaining", 0), bucket.get("debt", 0))


def count_across_windows(server: Recorder, pool: str) -> None:
    """Counts in two consecutive windows of a day, and charges one key above its limit."""
    level = server.get("status")["feature_level"]
    has_plans = level >= 6
    turn = int(time.time()) + 2
    set_pool(server, pool, tokens=10_000, period_seconds=DAY, window="FIXED", window_offset_seconds=turn % DAY)
    keys = ["ann", "bob", "cyd"]
    if has_plans:
        set_plan(server, pool, "dee", tokens=50_000)
        keys.append("dee")
    for number, key in enumerate(keys):
        take(server, pool, key, 3 + number)
    expect(time.time() < turn, "the first window has ended too early")
    wait_until(lambda: time.time() > turn, "the next window")
    for key in keys:
        if key != "bob":
            take(server, pool, key, 2)
    take(server, pool, "cyd", 25, action="CHARGE")
    for key in keys:
        note_balance(server, pool, key)
        if has_plans:
            usage = server.get("quota/central/describe", pool=pool, key=key)["usage"]
            server.add_fact("usage", pool, key, usage["current"].get("used", 0), usage["previous"]["used"], level)


def downgrade_pool(server: Recorder, pool: str) -> None:
    """Lowers the burst of a pool below what a key has spent."""
    set_pool(server, pool, **SLOW_RATE, burst=100_000)
    take(server, pool, "ann", 90)
    set_pool(server, pool, **SLOW_RATE, burst=10_000)
    note_balance(server, pool, "ann")


def downgrade_plan(server: Recorder, pool: str) -> None:
    """Lowers the burst of a key's plan below what the key has spent."""
    set_pool(server, pool, **SLOW_RATE, burst=10_000)
    set_plan(server, pool, "ann", **SLOW_RATE, burst=100_000)
    take(server, pool, "ann", 90)
    set_plan(server, pool, "ann", **SLOW_RATE, burst=20_000)
    note_balance(server, pool, "ann")


def reserve_turn(server: Recorder, pool: str) -> None:
    set_pool(server, pool, tokens=1000, period_seconds=3600, burst=1000)
    take(server, pool, "ann", 1)
    result = take(server, pool, "ann", 1, wait="7200s")
    expect(result.get("turn_after"), result)


def let_run_expire(server: Recorder, job: str) -> None:
    """Records a job's only success, and waits until it is no longer remembered."""
    run = {"resource": job, "key": "march", "remember": "1s"}
    lease_id = acquire(server, "default", job, "cron")["lease_id"]
    response = server.post("locks/record-run", **run, lease_id=lease_id)
    expect(response.get("recorded"), response)
    server.post("locks/release", resource=job, lease_id=lease_id)
    wait_until(lambda: "due" in server.post("locks/check-run", **run), "the record to expire")


def end_domain_with_run(server: Recorder) -> None:
    """Records a success in a domain. The restore of the region's log then ends that domain."""
    with server.as_region():
        wait_until(lambda: server.post("feature-level/set", level=7).get("accepted"), "a leader")
        wait_until(lambda: server.post("namespaces/create", name="eu.jobs").get("outcome") == "OK", "the domain")
        lease_id = acquire(server, "eu.jobs", "schema", "deploy")["lease_id"]
        response = server.post("locks/record-run", namespace="eu.jobs", resource="schema", key="v42", remember="86400s",
                               lease_id=lease_id)
        expect(response.get("recorded"), response)
