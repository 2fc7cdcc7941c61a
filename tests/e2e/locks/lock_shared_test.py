"""Tests shared locks and semaphores through the command line, with real processes."""

import json
import os
import signal
from typing import Any

from lib import harness

# A job fails if another one has its slot. It runs until the test opens its pipe.
JOB = """
[ -z "$HOLDFAST_SLOT" ] || mkdir "$1/slot$HOLDFAST_SLOT" || exit 9
trap '[ -z "$HOLDFAST_SLOT" ] || rmdir "$1/slot$HOLDFAST_SLOT"' EXIT
trap 'exit 3' INT TERM
echo "$HOLDFAST_FENCING_TOKEN $HOLDFAST_FENCE ${HOLDFAST_SLOT-none} ${HOLDFAST_SLOT_FENCE-none}"
cat "$0"
"""


class Job:
    """`holdfast lock a` with a command that runs until `finish`."""

    def __init__(self, case: "Case", owner: str, *options: str) -> None:
        self.pipe = case.path(owner)
        os.mkfifo(self.pipe)
        self.call = case.background(case.holdfast, "lock", "a", "--owner", owner, "--wait", "1m", *options,
                                    "--", "sh", "-c", JOB, self.pipe, case.folder)

    def running(self) -> "Job":
        self.token, self.fence, self.slot, self.slot_fence = self.call.wait_line(bool, "the job runs").split()
        return self

    def finish(self) -> int:
        with open(self.pipe, "w", encoding="ascii"):
            pass
        return int(self.call.wait().code)


class Case(harness.TestCase):
    def setUp(self) -> None:
        super().setUp()
        # A shell ignores SIGINT in the background, and the jobs would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.holdfast = self.server()

    def describe(self, *options: str) -> dict[str, Any]:
        return dict(self.holdfast.json("describe", "a", *options))

    def queued(self, owner: str, *options: str) -> Job:
        job = Job(self, owner, *options)
        harness.wait_until(lambda: owner in [waiter["owner"] for waiter in self.describe()["queue"]], f"{owner} waits")
        return job

    def refusal(self, *options: str) -> str:
        answer = self.holdfast.run("lock", "a", *options, "--", "echo", "ran")
        self.assertEqual((answer.code, answer.out), (75, ""), answer)
        return str(answer.err)


class Jobs(Case):
    def test_five_jobs_take_turns_in_two_slots(self) -> None:
        running = [Job(self, f"job{number}", "--limit", "2").running() for number in range(2)]
        waiting = [self.queued(f"job{number}", "--limit", "2") for number in range(2, 5)]
        self.assertIn("a has 2 of 2 permits in use", self.refusal("--limit", "2"))
        while waiting:
            self.assertEqual({job.slot for job in running}, {"0", "1"})
            self.assertEqual([job.slot_fence for job in running], [f"{job.token}@a/{job.slot}" for job in running])
            self.assertEqual([job.call.lines for job in waiting], [[]] * len(waiting))
            self.assertEqual([(holder["fencing_token"], str(holder["slot"])) for holder in self.describe()["holders"]],
                             [(job.token, job.slot) for job in running])
            self.assertEqual(running.pop(0).finish(), 0)
            running.append(waiting.pop(0).running())
        self.assertEqual([job.finish() for job in running], [0, 0])
        self.assertEqual(self.describe()["state"], "FREE")

    def test_an_exclusive_holder_shuts_out_the_former_holder_of_a_slot(self) -> None:
        job = Job(self, "job", "--limit", "2").running()
        check = ("fence", "check", self.path("gpu0"), "--fence")
        self.assertEqual(harness.run(*check, job.slot_fence).code, 0)
        self.assertEqual(job.finish(), 0)
        slots = ("--", harness.BINARY, "fence", "slots", "2")
        fences = self.holdfast.run("lock", "a", *slots).out.split()
        self.assertEqual(fences, [f"{int(job.token) + 1}@a/{slot}" for slot in range(2)])
        self.assertEqual([harness.run(*check, fence).code for fence in (fences[0], job.slot_fence)], [0, 76])
        self.assertIn("exclusive", self.holdfast.run("lock", "a", "--shared", *slots).err)
        self.assertEqual(harness.run("fence", "slots", "2").code, 64)

    def test_readers_overlap_and_do_not_overtake_a_writer(self) -> None:
        first, second = (Job(self, name, "--shared").running() for name in ("first", "second"))
        self.assertLess(int(first.token), int(second.token))
        self.assertEqual((second.fence, second.slot, second.slot_fence), (f"{first.token}@a", "none", "none"))
        self.assertIn("a is shared by 2 holders, but this request is exclusive", self.refusal())
        writer, late = self.queued("writer"), self.queued("late", "--shared")
        self.assertIn("an earlier request is waiting", self.refusal("--shared"))
        self.assertEqual([(waiter["blocks_queue"], "shared" in waiter) for waiter in self.describe()["queue"]],
                         [(True, False), (False, True)])

        self.assertEqual((first.finish(), self.describe()["queue_length"], second.finish()), (0, 2, 0))
        self.assertEqual(writer.running().fence, f"{writer.token}@a")
        lock = self.describe()
        self.assertEqual((lock["mode"], lock["queue_length"], writer.finish()), ("EXCLUSIVE", 1, 0))
        self.assertEqual(late.running().fence, f"{late.token}@a")
        self.assertEqual(late.finish(), 0)

    def test_a_command_does_not_inherit_the_slot_of_an_outer_lock(self) -> None:
        for options, expected in (((), "none none"), (("--limit", "2", "--permits", "2"), "none none"),
                                  (("--limit", "2"), r"0 \d+@a/0")):
            answer = self.holdfast.run("lock", "a", *options, "--", "sh", "-c",
                                       "echo ${HOLDFAST_SLOT-none} ${HOLDFAST_SLOT_FENCE-none}",
                                       env={"HOLDFAST_SLOT": "7", "HOLDFAST_SLOT_FENCE": "1@outer/7"})
            self.assertRegex(answer.out, f"^{expected}$")

    def test_an_interrupted_holder_frees_its_slot_at_once(self) -> None:
        holder = Job(self, "holder", "--limit", "1").running()
        waiter = self.queued("waiter", "--limit", "1")
        holder.call.send(signal.SIGINT)
        self.assertEqual(holder.call.wait().code, 3)
        self.assertEqual((waiter.running().slot, waiter.finish()), ("0", 0))
        self.assertNotIn("EXPIRED", [transition["cause"] for transition in self.describe()["transitions"]])

    def test_a_killed_holder_keeps_its_slot_for_the_lock_delay(self) -> None:
        self.holdfast.json("namespace", "set", "default", "--lock-delay", "1m")
        killed = Job(self, "killed", "--limit", "2", "--ttl", "3s").running()
        other = Job(self, "other", "--limit", "2").running()
        killed.call.send(signal.SIGKILL)
        expected = {"holders": 1, "delayed_holds": 1, "permits_in_use": 2, "limit": 2}
        harness.wait_until(lambda: self.describe()["sharing"] == expected, "the lease has expired")
        self.assertFalse(os.path.exists(self.path("slot0")), "the command was stopped")
        self.assertIn("2 of 2 permits in use (1 expired hold in lock-delay)", self.refusal("--limit", "2"))
        waiter = self.queued("waiter", "--limit", "2")
        self.assertEqual((other.finish(), waiter.running().slot, waiter.finish()), (0, "1", 0))

    def test_a_break_with_a_token_stops_only_that_holder(self) -> None:
        kept = Job(self, "kept", "--limit", "2").running()
        broken = Job(self, "broken", "--limit", "2", "--ttl", "3s").running()
        waiter = self.queued("waiter", "--limit", "2")
        words = ("break", "a", "--reason", "stuck")
        for options, owners in (((), ["kept", "broken"]), (("--token", broken.token), ["broken"])):
            answer = self.holdfast.json(*words, "--dry-run", *options)
            self.assertEqual(([holder["owner"] for holder in answer["holders"]], answer["more_holders"]),
                             (owners, False))
        self.assertEqual(self.holdfast.json(*words, "--token", "999")["outcome"], "NOT_TAKEN")
        self.assert_error(self.holdfast.run(*words, "--token", "0", "-o", "json"), 64, "fencing_token")
        self.assertEqual(self.holdfast.json(*words, "--token", broken.token)["outcome"], "REVOKING_STARTED")
        self.assertEqual(broken.call.wait().code, 76)
        self.assertEqual((waiter.running().slot, waiter.finish(), kept.finish()), (broken.slot, 0, 0))


class Output(Case):
    def test_every_command_that_shows_a_holder_shows_the_sharing(self) -> None:
        watch = self.background(self.holdfast, "watch", "-o", "json")
        watch.wait_line(lambda line: "STARTED" in line, "the watch has started")
        first = self.holdfast.json("acquire", "a", "--limit", "4", "--permits", "2")
        second = self.holdfast.json("acquire", "a", "--limit", "4")
        share = {"limit": 4, "permits": 1, "generation": first["fencing_token"]}
        self.assertNotIn("slot", first)
        self.assertEqual((second["shared"], second["fence"], second["slot"], second["slot_fence"]),
                         (share, first["fence"], 0, second["fencing_token"] + "@a/0"))
        event = json.loads(watch.wait_line(lambda line: '"slot"' in line, "the second grant"))
        self.assertEqual((event["mode"], event["slot"], event["holders"]), ("SHARED", 0, 2))

        large = ("--limit", "4", "--permits", "2")
        self.assertIn("3 of 4 permits in use, but this request needs 2", self.holdfast.run("acquire", "a", *large).out)
        self.assertIn("3 of 3 permits in use", self.refusal("--limit", "3"))
        for row in (self.holdfast.json("acquire", "a", *large, code=75), self.describe(),
                    self.holdfast.json("list")["resources"][0], self.holdfast.json("search")["locks"][0]):
            self.assertEqual(row["sharing"], {"holders": 2, "delayed_holds": 0, "permits_in_use": 3, "limit": 4})
        for command in ("list", "search"):
            self.assertIn("2 holders, 3 of 4 permits in use", self.holdfast.run(command).out)
        self.queued("large", *large)
        self.assertEqual(self.holdfast.json("waits")["waits"][0]["shared"], {"limit": 4, "permits": 2})
        self.assertRegex(self.holdfast.run("describe", "a").out, r"(?s)mode +SHARED.* slot\n.*blocks_queue")

    def test_describe_lists_more_than_100_holders_on_request(self) -> None:
        tokens = [self.holdfast.json("acquire", "a", "--shared", "--ttl", "10m")["fencing_token"] for _ in range(101)]
        for options, count in (((), 100), (("--all-holders",), 101)):
            lock = self.describe(*options)
            self.assertEqual(([holder["fencing_token"] for holder in lock["holders"]], lock["more_holders"]),
                             (tokens[:count], count == 100))
        self.holdfast.json("namespace", "set", "default", "--holders-per-resource", "101")
        self.assertIn("holders_per_resource=101", self.refusal("--shared"))


class Mistakes(Case):
    def test_invalid_options_name_their_field(self) -> None:
        invalid = ((("--limit", "0"), "limit"), (("--limit", "1000001"), "limit"), (("--limit", "4294967297"), "limit"),
                   (("--permits", "1"), "permits"), (("--shared", "--permits", "1"), "permits"),
                   (("--limit", "2", "--permits", "0"), "permits"), (("--limit", "2", "--permits", "3"), "permits"))
        for options, field in invalid:
            self.assert_error(self.holdfast.run("acquire", "a", *options, "-o", "json"), 64, field)
        for options, field in (*invalid, (("--shared", "--once-per", "1h"), "shared"),
                               (("--limit", "2", "--once", "v1", "--remember", "1d"), "limit")):
            answer = self.holdfast.run("lock", "a", *options, "-o", "json", "--", "echo", "ran")
            self.assertEqual((answer.code, answer.out, json.loads(answer.err)["error"]["field"]), (64, "", field))
        answer = self.holdfast.run("elect", "a", "--value", "v", "--shared")
        self.assertEqual((answer.code, "unknown option --shared" in answer.err), (64, True), answer)


if __name__ == "__main__":
    harness.main()
