"""Waiters whose place in the queue is gone when they reconnect. Each of them queues again and gets the lock."""

import signal

from lib import agents, harness, links


class LostPlace(agents.TestCase):
    def setUp(self):
        super().setUp()
        self.holdfast = self.server()
        self.holdfast.json("namespace", "set", "default", "--detach-grace", "0s", "--lock-delay", "0s")
        self.lease = self.holdfast.json("acquire", "a", "--ttl", "5m")["lease_id"]

    def start(self, endpoint, *words):
        call = harness.Background(list(words), env={"HOLDFAST_ENDPOINTS": endpoint.address})
        self.addCleanup(call.close)
        return call

    def wait_for_waiters(self, count):
        harness.wait_until(lambda: self.holdfast.json("status")["waiters"] == count, f"{count} waiters")

    def drop_waiters(self, processes):
        """Restarts the server while `processes` are paused, until it has dropped their waiters."""
        for process in processes:
            harness.pause(process)
        self.holdfast.restart()
        self.wait_for_waiters(0)
        for process in processes:
            process.send_signal(signal.SIGCONT)

    def test_commands_queue_again(self):
        agent = self.agent(self.holdfast.address)
        waiters = [self.start(self.holdfast, "lock", "a", "--wait", "10m", "--", "true"),
                   self.start(self.holdfast, "elect", "a", "--value", "v", "--wait", "10m", "--", "true"),
                   self.start(self.holdfast, "acquire", "a", "--wait", "10m", "--ttl", "1s"),
                   self.start(agent, "lock", "a", "--wait", "10m", "--", "true")]
        self.wait_for_waiters(len(waiters))
        self.drop_waiters([agent.process, *(waiter.process for waiter in waiters[:-1])])
        self.wait_for_waiters(len(waiters))
        self.holdfast.json("release", "a", "--lease-id", self.lease)
        for waiter in waiters:
            answer = waiter.wait()
            self.assertEqual(answer.code, 0, answer)

    def test_a_waiter_whose_turn_came_on_a_silent_connection_queues_again(self):
        proxy = links.Proxy(self.holdfast.port)
        self.addCleanup(proxy.close)
        waiter = self.start(proxy, "lock", "a", "--wait", "10m", "--", "true")
        self.wait_for_waiters(1)
        proxy.silence()
        self.holdfast.json("release", "a", "--lease-id", self.lease)
        answer = waiter.wait()
        self.assertEqual(answer.code, 0, answer)

    def test_a_request_id_of_the_caller_is_never_replaced(self):
        waiter = self.start(self.holdfast, "acquire", "a", "--wait", "10m", "--request-id", "mine", "-o", "json")
        self.wait_for_waiters(1)
        self.drop_waiters([waiter.process])
        answer = waiter.wait()
        self.assertEqual((answer.code, answer.json["outcome"]), (75, "CANCELLED"), answer)


if __name__ == "__main__":
    harness.main()
