"""The usage and the plans of keys in the console, and the commands that its dialogs show."""

import os
import pathlib
import subprocess

import browser
from lib import harness


class Plans(browser.TestCase):
    def test_usage_and_plans(self) -> None:
        audit = self.path("audit.log")
        server = self.server("--config", browser.write_identities(self.path("holdfast.toml")),
                             "--set", f"audit_log={audit}")
        token = pathlib.Path(self.path("token"))
        token.touch(mode=0o600)
        token.write_text(browser.TOKENS["root"], encoding="utf-8")
        environment = {**harness.clean_environment(), "HOLDFAST_ENDPOINTS": server.address,
                       "HOLDFAST_TOKEN_FILE": str(token),
                       "PATH": os.path.dirname(os.path.abspath(harness.BINARY)) + os.pathsep + os.environ["PATH"]}

        def shell(command: str) -> None:
            subprocess.run(["bash", "-c", command], env=environment, check=True, timeout=harness.DEADLINE)

        self.browse("plans", {"url": browser.url_of(server), "tokens": browser.TOKENS, "auditLog": audit}, shell=shell)


if __name__ == "__main__":
    harness.main()
