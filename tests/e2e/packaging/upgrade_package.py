"""Installs the Debian package over that of the previous release, with its edited configuration and its data.

`./dev release --test` runs this. It needs the Git history, that release's commit in HOLDFAST_PREVIOUS_COMMIT, and its
program in HOLDFAST_PREVIOUS.
"""

import os
import pathlib
import shutil

import package_test
from lib import ageing
from lib import harness
from lib.release import CHECKOUT, identity_of, output_of
from lib.resp import Resp
from package_test import CONFIGURATION, UNIT, dpkg

PREVIOUS_FILES = {
    CONFIGURATION[1:]: "holdfast.toml",
    "etc/default/holdfast-agent": "agent/holdfast-agent.default",
    "etc/logrotate.d/holdfast": "debian/logrotate",
    UNIT: "holdfast.service",
    **{f"lib/systemd/system/holdfast-agent.{kind}": f"agent/holdfast-agent.{kind}" for kind in ("service", "socket")},
    **{f"DEBIAN/{name}": f"debian/{name}" for name in ("conffiles", "postinst", "prerm", "postrm")},
}
AGENT_DEFAULTS = pathlib.Path("/etc/default/holdfast-agent")
TOKEN = "the-token-of-the-administrator"


def setUpModule():
    package_test.setUpModule()


class Upgrade(package_test.OnThisMachine):
    def make_previous_package(self):
        tree = pathlib.Path(self.path("previous"))
        for name, source in PREVIOUS_FILES.items():
            text = output_of("git", "show", f"{os.environ['HOLDFAST_PREVIOUS_COMMIT']}:deploy/{source}", cwd=CHECKOUT)
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_text(text, "utf-8")
            (tree / name).chmod(0o755 if text.startswith("#!") else 0o644)
        (tree / "usr/bin").mkdir(parents=True)
        shutil.copy(os.environ["HOLDFAST_PREVIOUS"], tree / "usr/bin/holdfast")
        version, _ = identity_of(tree / "usr/bin/holdfast")
        (tree / "DEBIAN/control").write_text(
            f"Package: holdfast\nVersion: {version}\nArchitecture: {output_of('dpkg', '--print-architecture')}"
            "Maintainer: Test <test@example.com>\nDescription: the previous release\n")
        output_of("dpkg-deb", "-Znone", "--build", tree, self.path("previous.deb"))
        return self.path("previous.deb")

    def call(self, *words):
        answer = self.holdfast(*words, "--token-file", "/etc/holdfast/admin.token")
        self.assertEqual(answer.code, 0, answer)
        return answer.json

    def test_an_untouched_configuration_is_replaced_without_a_question(self):
        dpkg("-i", self.make_previous_package())
        dpkg("-i", package_test.PACKAGE)
        self.assertEqual(output_of("dpkg", "--verify", "holdfast"), "")
        self.assertTrue(os.path.islink("/etc/systemd/system/multi-user.target.wants/holdfast.service"))

    def test_the_configuration_and_the_data_survive_an_upgrade(self):
        dpkg("-i", self.make_previous_package())
        redis = f"127.0.0.1:{harness.free_port()}"
        pathlib.Path("/etc/holdfast/admin.token").write_text(TOKEN)
        with open(CONFIGURATION, "a", encoding="utf-8") as file:
            file.write(f'resp_listen = "{redis}"\n'
                       'snapshot_bytes = "1MiB"\nsegment_bytes = "64KiB"\n'
                       '[[identity]]\nname = "admin"\nrole = "admin"\ntoken_file = "/etc/holdfast/admin.token"\n')
        AGENT_DEFAULTS.write_text("HOLDFAST_ENDPOINTS=n1.example:7420\n")
        self.addCleanup(pathlib.Path("/etc/holdfast/admin.token").unlink)
        edited = {path: path.read_text() for path in (pathlib.Path(CONFIGURATION), AGENT_DEFAULTS)}

        def ask_redis(*words):
            connection = Resp(redis, 2)
            self.addCleanup(connection.close)
            connection.call("AUTH", TOKEN)
            return connection.call(*words)

        self.start(status_code=77)
        self.call("namespace", "create", "jobs")
        held = self.call("acquire", "report", "-n", "jobs", "--ttl", "10m")
        self.call("quota", "create", "api", "--rate", "100/s", "--burst", "200", "--regions", "eu")
        self.assertEqual(ask_redis("SET", "key", "mine", "NX", "PX", "600000"), "OK")
        access = ageing.Access([self.address], lambda: self.server.logged(), resp=redis, token=TOKEN)
        facts = ageing.age(access)
        before = self.call("status")
        old, new = identity_of(os.environ["HOLDFAST_PREVIOUS"]), identity_of(harness.BINARY)
        self.assertNotEqual(old, new)
        self.assertEqual((before["version"], before["build"]), old)

        # These options give the default answer to dpkg's question. The old server runs until postinst restarts it.
        dpkg("--force-confdef", "--force-confold", "-i", package_test.PACKAGE)
        self.stop()
        self.start(status_code=77)
        self.assertEqual({path: path.read_text() for path in edited}, edited)
        status = self.call("status")
        self.assertEqual((status["version"], status["build"]), new)
        harness.wait_until(lambda: self.call("status")["feature_level"] == 8, self.server.logged)
        self.assertEqual(self.holdfast("status").code, 77)
        self.assertEqual(self.call("renew", "report", "-n", "jobs", "--lease-id", held["lease_id"])["outcome"],
                         "RENEWED")
        self.assertEqual([pool["pool"] for pool in self.call("quota", "list")["pools"]], ["api"])
        self.assertEqual(ask_redis("GET", "key"), "mine")
        facts.check(access)
        self.assertGreater(int(self.call("acquire", "after")["fencing_token"]), int(held["fencing_token"]))


if __name__ == "__main__":
    harness.main()
