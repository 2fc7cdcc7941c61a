"""Calls the routes below /v1/locks over plain HTTP, at a node, a load balancer or an agent."""

import contextlib
import http.client
import json
import uuid
from collections.abc import Callable
from typing import Any

from lib import agents
from lib import harness

Json = dict[str, Any]


class Locks:
    """The locks of one namespace. Each call opens its own connection, so threads can share an object."""

    def __init__(self, connect: Callable[[], http.client.HTTPConnection], namespace: str = "default",
                 token: str = "") -> None:
        self.connect, self.namespace = connect, namespace
        self.headers = {"Content-Type": "application/json", **({"Authorization": "Bearer " + token} if token else {})}

    def call(self, route: str, resource: str, **fields: Any) -> Json:
        """Returns the response or the error. It retries while the service is unavailable or the outcome is unknown."""
        if route.startswith("acquire"):
            fields.setdefault("request_id", uuid.uuid4().hex)
        body = json.dumps({"namespace": self.namespace, "resource": resource, **fields})
        failure: object = None

        def attempt() -> list[Json]:
            nonlocal failure
            try:
                with contextlib.closing(self.connect()) as connection:
                    connection.request("POST", "/v1/locks/" + route, body, self.headers)
                    response = connection.getresponse()
                    failure = text = response.read()
                    return [json.loads(text)] if response.status < 500 else []
            except (OSError, http.client.HTTPException) as error:
                failure = error
                return []

        return dict(harness.wait_until(attempt, lambda: f"a response to {route}: {failure}", 2 * harness.DEADLINE)[0])

    def share(self, resource: str, **fields: Any) -> Json:
        """Returns the grant of a shared request that must succeed."""
        response = self.call("acquire-shared", resource, **fields)
        assert "granted" in response, response
        return dict(response["granted"])

    def renew(self, resource: str, grant: Json) -> Json:
        return self.call("renew", resource, lease_id=grant["lease_id"])

    def release(self, resource: str, grant: Json) -> Json:
        return self.call("release", resource, lease_id=grant["lease_id"])


def at_node(node: harness.Server, namespace: str = "default") -> Locks:
    return Locks(lambda: http.client.HTTPConnection(node.address, timeout=harness.DEADLINE), namespace)


def at_agent(agent: agents.Agent, namespace: str = "default") -> Locks:
    return Locks(lambda: agents.Http(agent.path), namespace)


def token_of(grant: Json) -> int:
    return int(grant["fencing_token"])


def generation_of(grant: Json) -> int:
    return int(grant["shared"]["generation"])
