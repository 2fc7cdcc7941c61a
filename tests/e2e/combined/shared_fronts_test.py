"""Shared locks over gRPC, HTTP and RESP at one server, as operators and the other kinds of locks see them."""

from lib import rpc_classes  # first, because it may start another interpreter

from lib import harness
from lib import inspection
from lib.kubernetes import Leases, holder_of, lease
from lib.resp import Resp

SHARED = "/v1/locks/acquire-shared"


class SharedLocks(inspection.TestCase):
    def setUp(self):
        super().setUp()
        address = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--resp", address, "--audit-log", self.path("audit"))
        self.http = inspection.Client(self, self.service)
        self.resp = Resp(address, 3)
        self.addCleanup(self.resp.close)

    def share(self, resource, **fields):
        return self.http.post(SHARED, resource=resource, **fields)["granted"]

    def test_one_semaphore_is_shared_by_all_fronts_and_survives_a_crash(self):
        messages = rpc_classes.messages_of("proto", "holdfast/v1/locks.proto")
        caller = rpc_classes.Caller(self.service.address)
        self.addCleanup(caller.close)
        first = self.share("GPUs", limit=3)
        second = caller.call("/holdfast.v1.Locks/AcquireShared",
                             messages["holdfast.v1.AcquireSharedRequest"](resource="GPUs", limit=3),
                             messages["holdfast.v1.AcquireResponse"]).granted
        third = self.resp.outcome("HOLDFAST.ACQUIRESHARED", "GPUs", "LIMIT", 3)
        self.assertEqual((first["slot"], first["fence"], first["slot_fence"]), (0, "1@%47%50%55s", "1@%47%50%55s/0"))
        self.assertEqual((second.slot, second.fence, second.slot_fence), (1, first["fence"], "2@%47%50%55s/1"))
        self.assertEqual((third["slot"], third["generation"], third["fencing_token"]), (2, 1, 3))
        self.service.restart()
        refused = self.http.post(SHARED, resource="GPUs")["refused"]
        self.assertEqual((refused["code"], refused["sharing"]),
                         ("HELD", {"holders": 3, "delayed_holds": 0, "permits_in_use": 3, "limit": 3}))
        self.http.post("/v1/locks/release", resource="GPUs", lease_id=second.lease_id)
        self.assertEqual(self.share("GPUs", limit=3)["slot_fence"], "4@%47%50%55s/1")
        page = self.http.get("/v1/locks/holders", resource="GPUs", page_size=2)
        rest = self.http.get("/v1/locks/holders", resource="GPUs", page_token=page["next_page_token"])
        self.assertEqual([holder["slot"] for holder in page["holders"] + rest["holders"]], [0, 2, 1])
        self.assertEqual(rest["next_page_token"], "")

    def test_wrong_options_name_their_field(self):
        for field, options in (("limit", {"limit": 0}), ("limit", {"limit": 1_000_001}), ("permits", {"permits": 1}),
                               ("permits", {"limit": 2, "permits": 3}), ("permits", {"limit": 2, "permits": 0})):
            self.assertEqual(self.http.post(SHARED, 400, resource="a", **options)["field"], field, options)
            words = [word for option in options.items() for word in option]
            self.assertIn(f"(field {field},", str(self.resp.call("HOLDFAST.ACQUIRESHARED", "a", *words)))
        self.assertIn("limit", self.http.post("/v1/locks/acquire", 400, resource="a", limit=2)["detail"])
        self.assertIsInstance(self.resp.call("HOLDFAST.ACQUIRE", "a", "LIMIT", 2), Exception)
        self.assertEqual(self.http.get("/v1/locks/holders", resource="a")["holders"], [])

    def test_other_kinds_of_locks_find_it_held_and_without_a_leader(self):
        leases = Leases(self.service.address)
        reader = self.share("db", owner="reader")
        self.assertIsNone(self.resp.call("SET", "db", "x", "NX", "PX", 1000))
        self.assertEqual(self.resp.call("DEL", "db"), 0)
        self.assertEqual(self.resp.outcome("HOLDFAST.ALLOT", "db")["outcome"], "HELD")
        self.assertEqual(self.resp.outcome("HOLDFAST.CAMPAIGN", "db", "VALUE", "me")["outcome"], "HELD")
        self.assertEqual(self.resp.outcome("HOLDFAST.LEADER", "db")["vacant"], 1)
        self.assertEqual(self.resp.outcome("HOLDFAST.RECORDRUN", "db", reader["lease_id"], "key", 1000)["cause"],
                         "NEVER_HELD")
        leases.create(lease("db", "pod"), 409)
        self.assertEqual(holder_of(leases.get("db")), "holdfast:(shared)")
        self.http.post("/v1/locks/release", resource="db", lease_id=reader["lease_id"])
        leases.create(lease("db", "pod"))
        self.assertEqual(self.http.post(SHARED, resource="db")["refused"]["code"], "HELD")

    def test_operators_see_each_hold(self):
        self.resp.call("HOLDFAST.WATCH")
        first = self.share("db", owner="ann", limit=2)
        self.share("db", owner="bob")
        self.http.enqueue("db", owner="migration")
        described = self.http.get("/v1/locks/describe", resource="db")
        self.assertEqual((described["mode"], described["holder"]["owner"]), ("SHARED", "ann"))
        self.assertEqual(inspection.pick(described["queue"], "owner", "blocks_queue"), [("migration", True)])
        found = self.http.rows("/v1/locks/search", owner="bob")
        self.assertEqual([(row["holder"]["owner"], row["sharing"]["permits_in_use"]) for row in found], [("bob", 2)])
        listed = self.http.post("/v1/locks/break", resource="db", reason="stuck", dry_run=True)["holders"]
        self.assertEqual([holder["owner"] for holder in listed], ["ann", "bob"])
        metrics = self.http.request("GET", "/metrics").body.decode()
        for sample in ("holdfast_shared_holds 2", "holdfast_shared_grants_total 2",
                       'verb="acquire_shared",outcome="GRANTED"} 2'):
            self.assertIn(sample, metrics)

        self.http.post("/v1/locks/release", resource="db", lease_id=first["lease_id"])
        self.http.post("/v1/locks/break-holder", resource="db", fencing_token="2", reason="stuck", now=True,
                       unsafe=True)
        events = [self.resp.push()[2] for _ in range(6)]
        self.assertEqual([(event["kind"], event.get("mode"), event.get("shared_holders")) for event in events],
                         [("GRANTED", "SHARED", 1), ("GRANTED", "SHARED", 2), ("WAITING", None, None),
                          ("ENDED", "SHARED", 1), ("ENDED", "SHARED", 0), ("GRANTED", None, None)])
        harness.wait_audit(self.path("audit"), lambda line: line.get("cause") == "BROKEN", "the break is audited")
        lines = [line for line in harness.audit_lines(self.path("audit")) if line.get("mode") == "SHARED"]
        self.assertEqual([(line["verb"], line.get("slot"), line["holders"]) for line in lines],
                         [("ACQUIRE_SHARED", 0, 1), ("ACQUIRE_SHARED", None, 2), ("RELEASE", 0, 1), ("ENDED", None, 0)])


if __name__ == "__main__":
    harness.main()
