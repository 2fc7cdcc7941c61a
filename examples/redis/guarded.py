"""As worker.py, for a table with a guard."""

import os
import sys

import psycopg2
import redis

locks = redis.Redis.from_url(os.environ["REDIS_URL"])
database = psycopg2.connect(os.environ["DATABASE_URL"])

with locks.lock("orders/17", timeout=3, blocking_timeout=30) as lock:
    token = locks.get(b"orders/17#" + lock.local.token) or sys.exit("no token: the lock is lost")
    state = input("locked; enter the new state:\n")
    with database, database.cursor() as sql:
        sql.execute("SET LOCAL holdfast.fence = %s", [f"{int(token)}@orders/17"])
        sql.execute("UPDATE orders SET state = %s WHERE id = 17", [state])
    print("written")
