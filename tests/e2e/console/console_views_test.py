"""The console's views of a single server, with agents for shared sessions and for quota."""

import os
import shutil

import browser
from lib import agents, harness, large_tokens


class Views(browser.TestCase, agents.TestCase):
    def test_an_empty_server(self):
        self.browse("empty", {"url": browser.url_of(self.server())})

    def test_jobs(self) -> None:
        self.browse("jobs", {"url": browser.url_of(self.server())})

    def test_each_view(self):
        key = self.write("gossip.key", "a-key-that-is-long-enough-for-gossip-0123456789\n")
        os.chmod(key, 0o600)
        gossip = f"127.0.0.1:{harness.free_port()}"
        server = self.server("--set", f"gossip.listen={gossip}", "--set", f"gossip.key_file={key}")
        large_tokens.raise_floor(self, server)
        agent = self.agent(server.address, "--gossip", f"127.0.0.1:{harness.free_port()}",
                           "--gossip-key-file", key, "--gossip-join", gossip)

        def lock_behind_agent(program, name):
            """Holds or waits for a lock from a process with this program name, and returns its ID."""
            os.symlink(harness.BINARY, self.path(program))
            call = harness.Background(["lock", name, "--wait", "10m", "--", shutil.which("sleep"), "600"],
                                      env={"HOLDFAST_ENDPOINTS": agent.address}, program=self.path(program))
            self.addCleanup(call.close)
            return call.process.pid

        quota = {region: self.quota_agent(server, region) for region in ("eu", "us")}
        self.browse("views", {"url": browser.url_of(server), "quotaAgents": quota},
                    lock_behind_agent=lock_behind_agent)

    def quota_agent(self, server, region):
        address = f"127.0.0.1:{harness.free_port()}"
        agent = harness.Daemon(self.path(f"{region}.log"))
        agent.launch([harness.BINARY, "agent", "--region", region, "--http", address, "--name", f"edge-{region}",
                      "--data-dir", self.path(region), "--endpoints", server.address], "agent is ready")
        self.addCleanup(agent.kill)
        return f"http://{address}"


if __name__ == "__main__":
    harness.main()
