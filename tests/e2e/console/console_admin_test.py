"""The console's login and actions on a single server that has identities."""

import browser
from lib import harness, large_tokens


class Admin(browser.TestCase):
    def setUp(self):
        super().setUp()
        audit = self.path("audit.log")
        self.node = self.server("--config", browser.write_identities(self.path("holdfast.toml")),
                                "--set", f"audit_log={audit}")
        self.settings = {"url": browser.url_of(self.node), "tokens": browser.TOKENS, "auditLog": audit}

    def test_login(self):
        self.browse("login", self.settings, restart=self.node.restart)

    def test_actions(self):
        self.browse("actions", self.settings)

    def test_identities(self) -> None:
        self.browse("identities", self.settings)

    def test_shared_locks(self):
        with open(self.path("root.token"), "w", encoding="ascii") as file:
            file.write(browser.TOKENS["root"])
        large_tokens.raise_floor(self, self.node, large_tokens.FLOOR, "--token-file", file.name)
        self.browse("shared", self.settings)


if __name__ == "__main__":
    harness.main()
