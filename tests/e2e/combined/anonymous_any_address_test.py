"""Tests that `anonymous_any_address` gives the same decision at a server and through an agent."""

from lib import agents
from lib import harness
from lib.resp import Resp

SETTING = "--set=anonymous_any_address=true"


class Releases(agents.TestCase):
    def start(self, *words: str) -> dict[str, Resp]:
        """Returns clients of one server. The server sees a different address for each of them."""
        address = f"127.0.0.1:{harness.free_port()}"
        self.service = self.server("--resp", address, *words)
        clients = {source: Resp(address, source=source) for source in ("127.0.0.2", "127.0.0.3")}
        for client in clients.values():
            self.addCleanup(client.close)
        return {**clients, "agent": self.resp(self.agent(self.service.address))}

    def assert_changes(self, clients: dict[str, Resp], from_other_addresses: bool) -> None:
        for holder in clients:
            for changer, client in clients.items():
                key = f"{holder}/{changer}"
                self.assertEqual(clients[holder].call("SET", key, "v", "NX", "PX", 60000), "OK")
                replies = [client.call("SET", key, "w", "XX", "PX", 60000), client.call("PEXPIRE", key, 60000),
                           client.call("DEL", key)]
                allowed = from_other_addresses or changer == holder
                self.assertEqual(replies, ["OK", 1, 1] if allowed else [None, 0, 0], key)

    def test_it_is_off_by_default(self) -> None:
        self.assert_changes(self.start(), from_other_addresses=False)

    def test_any_address_may_change_a_redis_lock(self) -> None:
        self.assert_changes(self.start(SETTING), from_other_addresses=True)

    def test_a_native_lock_stays_protected(self) -> None:
        clients = self.start(SETTING)
        self.service.json("acquire", "native", "--ttl", "60s")
        for client in clients.values():
            self.assertNotEqual(client.call("DEL", "native"), 1)
        self.assertEqual(self.service.json("describe", "native")["state"], "TAKEN")


class Settings(agents.TestCase):
    def test_it_is_refused_where_no_client_is_anonymous(self) -> None:
        config = self.write("holdfast.toml", f"[[identity]]\nname = 'app'\ntoken_sha256 = '{'0' * 64}'\n")
        certificates = [f"--set=tls.{name}={self.path(name)}" for name in ("cert", "key", "client_ca")]
        for words in (["--config", config], certificates):
            answer = harness.run("server", "--data-dir", self.path("data"), "--check-config", "-o", "json", SETTING,
                                 *words)
            self.assert_error(answer, 64, "anonymous_any_address", "[[identity]]")


if __name__ == "__main__":
    harness.main()
