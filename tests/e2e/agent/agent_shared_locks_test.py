"""Tests shared locks behind an agent with real processes: a killed holder, a restart of the agent, and a restore."""

import contextlib
import json
import signal
import sys

from combined import restore_test
from lib import agents
from lib import harness
from lib import lock_calls
from lib.lock_calls import generation_of, token_of

# A process that takes one of two slots, prints its grant, and keeps its connection until it is killed.
HOLDER = """
import json, signal, sys
from lib import agents
connection = agents.Http(sys.argv[1])
response = connection.post("/v1/locks/acquire-shared", {"resource": "gpus", "limit": 2}, Holdfast_Linger="0")
print(json.dumps(response["granted"]), flush=True)
signal.pause()
"""


class BehindAgent(agents.TestCase):
    def setUp(self) -> None:
        super().setUp()
        self.service = self.server()
        self.host = self.agent(self.service.address)
        self.direct, self.local = lock_calls.at_node(self.service), lock_calls.at_agent(self.host)

    def test_the_slot_of_a_killed_process_goes_to_the_next_one(self) -> None:
        process = harness.Background(["-c", HOLDER, self.host.path], program=sys.executable)
        self.addCleanup(process.close)
        first = json.loads(process.wait_line(bool, "the grant"))
        second = self.local.share("gpus", limit=2)
        self.assertEqual((first["slot"], second["slot"]), (0, 1))
        self.assertEqual(second["fence"], f"{token_of(first)}@gpus")
        self.assertEqual(second["slot_fence"], f"{token_of(second)}@gpus/1")
        holders = self.local.call("holders", "gpus")["holders"]
        self.assertEqual(holders[0]["process"]["pid"], process.process.pid)
        self.assertEqual(holders[0]["on_session_fp"], holders[1]["on_session_fp"])
        for route, fields in (("acquire-shared", {"limit": 2}), ("acquire", {})):
            refused = self.local.call(route, "gpus", **fields)["refused"]
            self.assertEqual((refused["code"], refused["sharing"]["permits_in_use"]), ("HELD", 2))

        process.send(signal.SIGKILL)
        third = self.local.share("gpus", limit=2, wait="10s")  # The TTL of the killed holder is 30 s.
        self.assertEqual((third["slot"], generation_of(third)), (0, generation_of(first)))
        self.assertGreater(token_of(third), token_of(second))

    def test_a_restarted_agent_knows_the_generation_and_the_slot(self) -> None:
        self.direct.share("gpus", limit=3)
        before = self.local.share("gpus", limit=3, request_id="mine")
        self.host.kill()
        self.host.start()
        after = self.local.share("gpus", limit=3, request_id="mine")
        for field in ("lease_id", "fencing_token", "fence", "shared", "slot", "slot_fence"):
            self.assertEqual(after[field], before[field], field)
        self.assertEqual(self.local.call("acquire", "gpus", request_id="mine")["refused"]["code"], "REQUEST_ID_REUSED")
        self.assertEqual(self.local.call("acquire", "gpus")["refused"]["code"], "HELD")
        self.assertIn("renewed", self.local.renew("gpus", before))
        self.local.release("gpus", before)
        self.assertEqual(self.direct.share("gpus", limit=3)["slot"], before["slot"])

    def test_a_watch_shows_the_mode_and_the_slot(self) -> None:
        with contextlib.closing(agents.Http(self.host.path)) as connection:
            connection.request("GET", "/v1/locks/watch?prefix=gpus")
            items = (json.loads(line.removeprefix(b"data:")) for line in connection.getresponse()
                     if line.startswith(b"data:"))
            self.assertIn("started_at", next(items))
            self.direct.share("gpus", limit=2)
            self.direct.share("gpus", limit=2)
            events = (item["event"] for item in items if "event" in item)
            seen = [next(events), next(events)]
        self.assertEqual([(event["mode"], event["slot"], event["holders"]) for event in seen],
                         [("SHARED", 0, 1), ("SHARED", 1, 2)])


class Restore(restore_test.Case):
    def test_restored_holds_can_only_be_released_and_the_next_generation_is_above_the_floor(self) -> None:
        self.serve(ttl_max="1m")
        direct = lock_calls.at_node(self.service)
        local = lock_calls.at_agent(self.agent(self.service.address))
        released, kept = direct.share("gpus", limit=4), direct.share("gpus", limit=4)
        behind_agent = local.share("gpus", limit=4, ttl="30s")
        self.backup()
        direct.share("gpus", limit=4)  # The backup lacks this hold.
        self.restore()

        self.assertEqual(direct.renew("gpus", kept)["not_renewed"]["cause"], "REVOKING")
        harness.wait_until(lambda: "not_renewed" in local.renew("gpus", behind_agent), "the agent stops renewing")
        self.assertTrue(direct.release("gpus", released)["released"])
        self.assertEqual(direct.call("acquire-shared", "gpus", limit=4)["refused"]["code"], "GRANTS_BLOCKED")

        self.admin("namespace", "unblock", "default", "--reason", "the lost holder has stopped")
        after = direct.share("gpus", limit=4)
        self.assertEqual((after["slot"], generation_of(after)), (released["slot"], token_of(after)))
        self.assertGreater(generation_of(after), 1000)


if __name__ == "__main__":
    harness.main()
