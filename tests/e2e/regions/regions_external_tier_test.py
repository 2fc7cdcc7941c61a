"""Follows docs/operating/external-etcd.md#an-external-global-tier, with five voters and two regions of one machine.

The voters move to loopback addresses and free ports."""

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

from lib import harness
from lib.secure import SCRIPT

PAGE = pathlib.Path(harness.REPOSITORY, "docs/operating/external-etcd.md")
# A machine's other ports are up to 13 above the one for clients. It has an address of its own, so that they are free.
MACHINES = {"frankfurt": "127.0.1.21", "virginia": "127.0.2.21"}


class ExternalTier(harness.TestCase):
    def script(self, name, *words):
        program = pathlib.Path(SCRIPT).with_name(name)
        done = subprocess.run([sys.executable, program, *words], cwd=self.folder, capture_output=True, text=True,
                              timeout=4 * harness.DEADLINE, check=False)
        self.assertEqual(0, done.returncode, done.stderr)

    def create_tier(self):
        section = PAGE.read_text().partition("## An external global tier\n")[2]
        command = re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]
        self.script(*shlex.split(command.replace("\\\n", "").replace("=10.", "=127.")), "--local")
        self.tier = pathlib.Path(self.path("tier"))
        client, peer = harness.free_port(), harness.free_port()
        for path in (self.tier / "cluster.json", *self.tier.rglob("etcd.env"), *self.tier.rglob("global.toml")):
            path.write_text(re.sub(r":2379\b", f":{client}", re.sub(r":2380\b", f":{peer}", path.read_text())))
        self.voter_url = f"https://127.0.3.11:{client}"

    def launch(self, name, words, ready, env=None):
        daemon = harness.Daemon(self.path(name + ".log"))
        daemon.launch(words, ready, env)
        self.addCleanup(daemon.kill)
        return daemon

    def start_empty_voters(self):
        voters = []
        for folder in (self.tier / "etcd").iterdir():
            shutil.rmtree(folder / "data", ignore_errors=True)
            settings = dict(each.split("=", 1) for each in shlex.split((folder / "etcd.env").read_text(), True))
            voters.append(self.launch(folder.name, ["etcd"], None, {"PATH": os.environ["PATH"], **settings}))
        self.script("secure_cluster.py", "etcd-users", "tier")
        return voters

    def start_region(self, name):
        folder = pathlib.Path(self.path(name))
        if name != "frankfurt":
            shutil.copytree(self.path("frankfurt/admin/ca"), folder / "admin/ca")
        done = harness.run("cluster", "init", str(folder), "--nodes", f"{name}1={MACHINES[name]}:{harness.free_port()}")
        self.assertEqual(0, done.code, done)
        machine, given = folder / f"{name}1", self.tier / "regions" / name
        shutil.copytree(given / "credentials", machine / "credentials", dirs_exist_ok=True)
        with open(machine / "holdfast.toml", "a") as config:
            config.write((given / "global.toml").read_text())
        supervisor = self.launch(name, [harness.BINARY, "server", "--config", machine / "holdfast.toml"],
                                 "the supervisor has started")
        self.addCleanup(supervisor.stop)
        self.json(name, "cluster", "found")

    def run_in(self, region, *words, profile="admin"):
        return harness.run(*words, "--profile", self.path(f"{region}/{profile}"), "-o", "json")

    def json(self, region, *words, code=0, **options):
        answer = self.run_in(region, *words, **options)
        self.assertEqual(code, answer.code, answer)
        return answer.json

    def wait_for(self, region, *words):
        harness.wait_until(lambda: self.run_in(region, *words).code == 0, lambda: self.run_in(region, *words))

    def assert_tier_needs_a_login(self):
        files = self.tier / "regions/virginia/credentials"
        anonymous = ["etcdctl", f"--endpoints={self.voter_url}", f"--cacert={files}/etcd-ca.pem"]
        region = [*anonymous, f"--cert={files}/global.pem", f"--key={files}/global.key"]
        done = subprocess.run([*region, "put", "/other", "key"], capture_output=True, text=True, check=False)
        self.assertIn("permission denied", done.stderr)
        done = subprocess.run([*anonymous, "--command-timeout=500ms", "get", "/holdfast-global/regions"],
                              capture_output=True, text=True, check=False)
        self.assertNotEqual(0, done.returncode, done.stdout)

    def test_regions_grant_locks_and_rebuild_a_lost_tier(self):
        self.create_tier()
        voters = self.start_empty_voters()
        self.assert_tier_needs_a_login()
        for region in MACHINES:
            self.start_region(region)
        for region in MACHINES:
            self.wait_for(region, "acquire", "local")
        self.json("frankfurt", "identity", "add", "billing")
        self.json("virginia", "identity", "add", "billing", "--token-from",
                  self.path("frankfurt/admin/clients/billing/token"))

        self.json("frankfurt", "namespace", "create", "eu.orders", "--protection", "fenced")
        lock = ("orders/7", "--namespace", "eu.orders")
        self.wait_for("virginia", "describe", *lock)
        billing = {"profile": "admin/clients/billing"}
        lease = self.json("virginia", "acquire", *lock, "--ttl", "5m", **billing)["lease_id"]
        self.assertEqual("HELD", self.json("frankfurt", "acquire", *lock, code=75)["outcome"])
        for region in MACHINES:
            self.wait_for(region, "doctor")

        for voter in voters:
            voter.kill()
        self.start_empty_voters()
        harness.wait_until(lambda: "TIER_LOST_STATE" in self.run_in("frankfurt", "region", "status").out, "the alarm")
        self.json("frankfurt", "region", "recover")
        self.assertEqual("RENEWED", self.json("frankfurt", "renew", *lock, "--lease-id", lease, **billing)["outcome"])
        for region in MACHINES:
            self.wait_for(region, "doctor")


if __name__ == "__main__":
    harness.main()
