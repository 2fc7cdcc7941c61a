"""The two production set-ups that chaos_restores.py destroys and restores, behind one interface."""

import pathlib
import re
import shutil
import signal

from lib import harness, machines

USAGE, UNAVAILABLE = 64, 69
# The lines that the identity `shop` has in its token file at first, and again whenever an old folder comes back.
FILE_TOKENS = tuple(f"token-of-a-token-file-{number}" for number in range(12))


class PackagedServer:
    """A single server with the configuration of the package, and with an administrator."""

    file_tokens = ()  # A single server does not remember what its token files had.
    refusal_of_ancient_clock = {"code": USAGE, "contains": "--token-floor"}

    def __init__(self, case):
        self.root = pathlib.Path(case.path("holdfast"))
        self.data, self.backups = self.root / "data", self.root / "backups"
        self.address = f"127.0.0.1:{harness.free_port()}"
        self.root.mkdir()
        (self.root / "admin.token").write_text("the-token-of-the-administrator")
        packaged = pathlib.Path(harness.REPOSITORY, "deploy/holdfast.toml").read_text()
        (self.root / "holdfast.toml").write_text(
            re.sub(r"/(var/lib|var/log|etc)/holdfast", str(self.root), packaged).replace("127.0.0.1:7420", self.address)
            + f'[[identity]]\nname = "admin"\nrole = "admin"\ntoken_file = "{self.root}/admin.token"\n')
        self.server = harness.Daemon(case.path("server.log"))
        case.addCleanup(self.kill)

    def start(self):
        self.server.launch([harness.BINARY, "server", "--config", self.root / "holdfast.toml"], "holdfast is ready")

    found = start

    def kill(self):
        if self.server.process:
            self.server.kill()

    def logged(self):
        return "".join(self.server.logged().splitlines(True)[-40:])

    def run(self, *words, token_file=None):
        return harness.run(*words, "--endpoints", self.address, "--token-file", token_file or self.root / "admin.token",
                           timeout=machines.DEADLINE)

    def backup_folders(self):
        return [self.backups]

    def choose_machine(self, dice):
        """There is only one."""

    def lose_others(self):
        """There are none."""

    def lose_data(self):
        shutil.rmtree(self.data, ignore_errors=True)

    def restore(self, source, *flags):
        return harness.run("restore", source, self.data, *flags)

    def recover(self, *flags):
        return harness.run("recover", self.data, *flags)


class GeneratedCluster:
    """Three machines from `holdfast cluster init`. Restores and recoveries run on the chosen one."""

    file_tokens = FILE_TOKENS
    # No floor would help, because the machine's certificates are not valid yet at that time.
    refusal_of_ancient_clock = {"code": UNAVAILABLE, "contains": "correct this clock"}

    def __init__(self, case):
        self.cluster = case.cluster(options=("--app", "shop=default"), start=False)
        self.hosts = [self.cluster[name] for name in "abc"]
        self.chosen = self.hosts[0]
        for host in self.hosts:
            with open(self.cluster.admin.parent / host.name / "credentials/shop.token", "a") as file:
                file.writelines(f"{token}\n" for token in FILE_TOKENS)
            host.copy_folder()

    @property
    def backups(self):
        return self.chosen.folder / "backups"

    def _launch(self):
        for host in self.hosts:
            host.start()

    def start(self):
        self._launch()
        self.cluster.wait_healthy()

    def found(self):
        # After a total loss, the workstation does not remember an earlier cluster either.
        (self.cluster.admin / "founded").unlink(missing_ok=True)
        self._launch()
        self.cluster.found()

    def kill(self):
        self.cluster.cut_power()
        for host in self.hosts:
            for path in host.folder.glob("audit.jsonl*"):
                path.unlink()

    def logged(self):
        return self.cluster.logged()

    def run(self, *words, token_file=None):
        return self.cluster.run(*words, *(("--token-file", token_file) if token_file else ()))

    def backup_folders(self):
        return [host.folder / "backups" for host in self.hosts]

    def delete_file_token(self, token):
        for host in self.hosts:
            path = host.folder / "credentials/shop.token"
            path.write_text(path.read_text().replace(f"{token}\n", ""))
            host.process.send_signal(signal.SIGHUP)

    def choose_machine(self, dice):
        self.chosen = dice.choice(self.hosts)

    def lose_others(self):
        for host in self.hosts:
            if host is not self.chosen:
                host.wipe()
                host.copy_folder()

    def lose_data(self):
        """Only the backups of the chosen machine are left, and all get the folders that they had at first."""
        self.lose_others()
        shutil.rmtree(self.chosen.data, ignore_errors=True)
        self.chosen.copy_folder()

    def restore(self, source, *flags):
        self.chosen.plug_in()
        return self.chosen.run("restore", source, self.chosen.data, *flags)

    def recover(self, *flags):
        self.chosen.plug_in()
        return self.chosen.run("recover", *flags)
