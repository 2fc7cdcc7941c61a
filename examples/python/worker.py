#!/usr/bin/env python3
"""Counts in a guarded PostgreSQL table. No update is lost, even if a worker is paused for longer than its TTL."""

import argparse
import contextlib
import math
from typing import Any

import holdfast
import psycopg2


def increment(database: Any, lock: holdfast.Lock) -> int:
    with database, database.cursor() as cursor:  # This is one transaction.
        # The check shuts out earlier holders before the read, so the value cannot change until the write.
        holdfast.fence_transaction(cursor, lock, check=True)
        cursor.execute("SELECT value FROM counter")
        value: int = cursor.fetchone()[0] + 1
        cursor.execute("UPDATE counter SET value = %s", (value,))
    return value


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", help="a PostgreSQL connection string")
    # Without this timeout, a worker that is paused inside a transaction would block its successor.
    database = psycopg2.connect(parser.parse_args().database, options="-c idle_in_transaction_session_timeout=5s")

    with contextlib.closing(database), holdfast.Client() as client:
        with client.lock("counter", wait=math.inf, ttl=5) as lock:
            while not lock.lost.wait(0.2):
                print("wrote", increment(database, lock), "with token", lock.token, flush=True)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        raise SystemExit(130)
    except (holdfast.HoldfastError, psycopg2.Error) as error:
        raise SystemExit("a newer holder has written" if holdfast.is_stale_fence(error) else f"failed: {error}")
