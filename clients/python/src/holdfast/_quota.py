"""Rate limit decisions, whose requests have no ID and are therefore never repeated (C15)."""

from __future__ import annotations

import re

from . import _wire
from ._cancellation import Cancellation
from ._core import Core, Operation
from ._errors import InvalidArgument, Unavailable
from ._results import Decision
from ._steps import sleep
from ._time import now, parse_duration
from ._transport import Request, Response, expect_success

Action = _wire.AllowRequestAction


async def allow(core: Core, pool: str, key: str | int | None, cost: float, action: Action,
                cancel: Cancellation | None) -> Decision:
    fields: _wire.AllowRequest = {"pool": pool, "cost": cost, "action": action}
    if key is not None:
        fields["key"] = str(key)
    transport = core.transport
    deadline = now() + core.config.timeout
    failures = 0
    responded = False

    def read(response: Response) -> Decision:
        nonlocal responded
        responded = True
        return _read_decision(response)

    with Operation(core, cancel) as operation:
        while True:
            endpoint = transport.failover.current
            with_namespace = core.config.namespace != "default" and endpoint not in core.old_agents
            body = fields.copy()
            if with_namespace:
                body["namespace"] = core.config.namespace
            responded = False
            try:
                request = Request("allow", body, core.config.timeout)
                return await transport.send(request, endpoint, read, operation, deadline)
            except InvalidArgument as error:
                # An agent of an earlier release does not know the field, and rejects it before it takes anything.
                if not (with_namespace and error.field == "body" and "unknown field: namespace" in str(error)):
                    raise
                core.old_agents.add(endpoint)
            except Unavailable:
                failures += 1
                pause = transport.pause_after(failures)
                if responded or now() + pause >= deadline:
                    raise
                await sleep(pause, operation)


def _read_decision(response: Response) -> Decision:
    body = response.body
    # The status 503 is an agent's refusal if it has the type of the RateLimit draft, and otherwise an error.
    refused = "reason" in body and (response.status == 429 or (
        response.status == 503 and str(body.get("type")).endswith("#temporary-reduced-capacity")))
    if not refused:
        expect_success(response)
    remaining = re.search(r";r=(\d+)", response.headers.get("ratelimit", ""))
    return Decision(body.get("allowed") is True, body.get("reason", ""), parse_duration(body.get("retry_after")),
                    int(remaining[1]) if remaining else None)
