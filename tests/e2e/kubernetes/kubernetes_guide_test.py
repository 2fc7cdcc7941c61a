"""Compiles the Go program of the Kubernetes guide with client-go, and runs it against a server.

Compiling client-go takes minutes unless Go's build cache has it, so this is a test of its own.
"""

import os
import re
import subprocess

from lib import harness
from lib import inspection
from lib import kubernetes
from lib.kubernetes import Leases, holder_of, token_of

NAME = "billing-controller"


class GoProgram(inspection.TestCase):
    def compile(self):
        with open(os.path.join(harness.REPOSITORY, "docs/guides/kubernetes.md"), encoding="utf-8") as page:
            blocks = re.findall(r"^```go\n(.*?)^```$", page.read(), re.MULTILINE | re.DOTALL)
        self.assertEqual(len(blocks), 1, "all Go code of the guide is in one program")
        go = os.path.join(kubernetes.install("install_client_go.sh", "client-go"), "go")
        done = subprocess.run(["nice", "-n", "19", go, "build", "-o", self.path("controller"),
                               self.write("main.go", blocks[0])], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def start(self, name):
        controller = harness.Daemon(self.path(name + ".log"))
        controller.launch([self.path("controller")], "ttempting to acquire leader lease",
                          {"ELECTION_KUBECONFIG": self.path("kubeconfig"), "HOSTNAME": "pod-0"})
        self.addCleanup(controller.kill)
        return controller

    def wait_leading(self, controller, leases):
        harness.wait_until(lambda: "leading with the fence" in controller.logged(), controller.logged)
        current = leases.get(NAME)
        self.assertIn(f"leading with the fence {token_of(current)}@{NAME}\n", controller.logged())
        return current

    def test_one_of_two_processes_with_the_same_pod_name_leads(self):
        self.compile()
        service = self.server()
        service.json("namespace", "create", "global-election")
        written = harness.run("kubeconfig", "--file", self.path("kubeconfig"), "--endpoints", service.address)
        self.assertEqual(written.code, 0, written)
        leases = Leases(service.address, "global-election")

        leader = self.start("first")
        first = self.wait_leading(leader, leases)
        candidate = self.start("second")
        with leases.watch() as events:
            self.assertEqual({holder_of(next(events)[1]) for _ in range(3)}, {holder_of(first)})
        self.assertNotIn("leading", candidate.logged())

        leader.kill()
        leases.delete(NAME)  # This saves the wait for the end of its lease.
        second = self.wait_leading(candidate, leases)
        self.assertNotEqual(holder_of(second), holder_of(first))
        self.assertGreater(token_of(second), token_of(first))


if __name__ == "__main__":
    harness.main()
