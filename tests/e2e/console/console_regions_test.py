"""The console on two regions: freezing and moving a domain, and a promotion."""

import browser
from lib import harness
from lib.regions import World


class OnRegions(browser.TestCase):
    def test_domains(self):
        audit = self.path("audit.log")  # All nodes append to it.
        world = World("--set", f"audit_log={audit}", nodes=1)
        self.addCleanup(world.close)
        world.create("a", "eu.orders", "--protection", "fenced")
        world.create("a", "jobs.nightly")
        world.create("a", "late.nightly")
        world.create("b", "us.orders", "--protection", "fenced")
        urls = {name: browser.url_of(region.nodes[0]) for name, region in world.regions.items()}
        self.browse("regions", {"urls": urls, "auditLog": audit}, kill=world.kill)


if __name__ == "__main__":
    harness.main()
