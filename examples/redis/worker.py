"""Changes an order under a lock of redis-py."""

import os

import psycopg2
import redis

locks = redis.Redis.from_url(os.environ["REDIS_URL"])
database = psycopg2.connect(os.environ["DATABASE_URL"])

with locks.lock("orders/17", timeout=3, blocking_timeout=30):
    state = input("locked; enter the new state:\n")
    with database, database.cursor() as sql:
        sql.execute("UPDATE orders SET state = %s WHERE id = 17", [state])
    print("written")
