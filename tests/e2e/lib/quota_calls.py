"""Calls the routes of one central pool over plain HTTP, at a node, a load balancer or an agent."""

import contextlib
import http.client
import json
from collections.abc import Callable
from typing import Any

from lib import harness

Json = dict[str, Any]
TOKEN = 1000  # The routes below /v1/quota count thousandths of a token.


class Pool:
    """Each call opens its own connection, so threads can share an object."""

    def __init__(self, name: str, connect: Callable[[], http.client.HTTPConnection], token: str = "") -> None:
        self.name, self.connect = name, connect
        self.headers = {"Content-Type": "application/json", **({"Authorization": "Bearer " + token} if token else {})}

    def once(self, path: str, **fields: Any) -> tuple[int, Json]:
        """Returns the status and the body. The status is 0 if no response arrived."""
        try:
            with contextlib.closing(self.connect()) as connection:
                connection.request("POST", path, json.dumps({"pool": self.name, **fields}), self.headers)
                response = connection.getresponse()
                text = response.read()
        except (OSError, http.client.HTTPException) as error:
            return 0, {"detail": repr(error)}
        return response.status, json.loads(text) if response.status < 500 else {"detail": text}

    def manage(self, route: str, status: int = 200, **fields: Any) -> Json:
        """Calls a route below /v1/quota/central, all of which are safe to retry while the service is unavailable."""
        last: tuple[int, Json] = (0, {})

        def attempt() -> bool:
            nonlocal last
            last = self.once("/v1/quota/central/" + route, **fields)
            return 0 < last[0] < 500

        harness.wait_until(attempt, lambda: f"a response to {route}: {last}", 2 * harness.DEADLINE)
        assert last[0] == status, last
        return last[1]

    def set_plan(self, key: str, tokens: int, status: int = 200) -> Json:
        return self.manage("set-plans", status, changes=[{"key": key, "plan": {"tokens": tokens * TOKEN}}])

    def usage(self) -> dict[str, tuple[int, int]]:
        """Returns what each key has used in the current window, and its limit."""
        rows: list[Json] = []
        token = None
        while token != "":
            page = self.manage("usage", page_size=1, page_token=token or "")
            rows += page.get("keys", [])
            token = page.get("next_page_token", "")
        return {row["key"]: (int(row["current"]["used"]) // TOKEN, int(row["current"]["limit"]) // TOKEN)
                for row in rows}

    def allow(self, key: str = "", **fields: Any) -> tuple[int, Json]:
        return self.once("/v1/allow", **({"key": key} if key else {}), **fields)
