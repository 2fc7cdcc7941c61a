"""The rival of a conformance scenario: another client, which competes for locks."""

import concurrent.futures
import time
import uuid

from lib import harness

WAIT_SECONDS = 30


class Rival:
    """`grants` has an entry for each lock that the rival holds or waits for."""

    def __init__(self):
        self.grants = {}

    def wait(self, name):
        """Asks for the lock, and returns at once."""
        raise NotImplementedError

    def granted(self, name):
        """Waits for the grant, and returns it with the time at which it was `received`."""
        raise NotImplementedError

    def release(self, name):
        raise NotImplementedError

    def acquire(self, name):
        self.wait(name)
        self.granted(name)


class OverHttp(Rival):
    """Sends its own requests to a server. It never renews a lock."""

    def __init__(self, deployment):
        super().__init__()
        self.deployment = deployment
        self.threads = concurrent.futures.ThreadPoolExecutor()
        deployment.case.addCleanup(self.threads.shutdown, wait=False)

    def _acquire(self, name):
        def attempt():
            response = self.deployment.post("/v1/locks/acquire", resource=name, owner="rival", wait=f"{WAIT_SECONDS}s",
                                            request_id=uuid.uuid4().hex)
            assert "granted" in response or response["refused"]["code"] == "GRANTS_BLOCKED", response
            return response.get("granted")
        grant = {**harness.wait_until(attempt, f"the rival is granted {name}"), "received": time.monotonic()}
        if grant["provisional"]:
            self.deployment.post("/v1/locks/renew", resource=name, lease_id=grant["lease_id"])
        return grant

    def wait(self, name):
        self.grants[name] = self.threads.submit(self._acquire, name)

    def granted(self, name):
        return self.grants[name].result(harness.DEADLINE)

    def release(self, name):
        self.deployment.post("/v1/locks/release", resource=name, lease_id=self.granted(name)["lease_id"])
        del self.grants[name]


class InDriver(Rival):
    """Uses the driver's second client of the in-memory service."""

    def __init__(self, driver):
        super().__init__()
        self.driver = driver

    def _send(self, op, lock, **fields):
        return self.driver.send({"op": op, "client": "rival", "handle": f"rival of {lock}", **fields})

    def wait(self, name):
        self.grants[name] = self._send("lock", name, name=name, ttl=60, wait=WAIT_SECONDS)

    def granted(self, name):
        return self.driver.result(self.grants[name])

    def release(self, name):
        self.granted(name)
        self.driver.result(self._send("release", name))
        del self.grants[name]
