#!/usr/bin/python3
"""Creates the certificates, tokens and configuration files of a secure Holdfast cluster, and its users in etcd.

docs/operating/external-etcd.md explains how to install the files. The script runs openssl, and the etcdctl that comes
with your etcd. It passes no secret on a command line, and only the owner can read the files that it creates.
"""

import argparse
import dataclasses
import ipaddress
import json
import os
import re
import secrets
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NoReturn

EXIT_USAGE = 64
EXIT_BAD_FILE = 65
EXIT_UNAVAILABLE = 69
EXIT_IO = 74

ETCD_AUTHORITIES = ("etcd-peer", "etcd")
AUTHORITIES = (*ETCD_AUTHORITIES, "node", "api")
AUTHORITY_DAYS = 3650
ETCD_PREFIX = "/holdfast"
ETCD_ROLE = "holdfast"
ETCD_QUOTA_GIB = 8
TIER_PREFIX = "/holdfast-global"
MANIFEST = "cluster.json"
HEADER = "# Written by secure_cluster.py, which replaces this file when it runs again.\n"
SERVER, CLIENT, SERVER_AND_CLIENT = "serverAuth", "clientAuth", "serverAuth,clientAuth"

LABEL = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
HOST_NAME = re.compile(rf"(?![\d.]+$){LABEL}(?:\.{LABEL})*")
NAME_LENGTH_MAX = 55  # A common name has at most 64 characters, and that of an etcd user begins with "holdfast-".
PLAIN_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}")
NAMESPACE = re.compile(r"[a-z0-9][a-z0-9-]{0,62}(?:\.[a-z0-9][a-z0-9-]{0,62})?")


class Failure(Exception):
    """Ends the script with a message and an exit code."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


@dataclasses.dataclass(frozen=True)
class Machine:
    name: str
    address: ipaddress.IPv4Address | ipaddress.IPv6Address
    alternative_names: tuple[str, ...]  # Each is "DNS:..." or "IP:...", as openssl writes them.

    def endpoint(self, port: int) -> str:
        return f"[{self.address}]:{port}" if self.address.version == 6 else f"{self.address}:{port}"

    @property
    def etcd_user(self) -> str:
        return f"holdfast-{self.name}"


@dataclasses.dataclass(frozen=True)
class Identity:
    name: str
    role: str
    namespaces: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True)
class Cluster:
    members: list[Machine]
    nodes: list[Machine]
    zones: dict[str, str]
    identities: list[Identity]


def client_urls(members: Iterable[Machine]) -> str:
    return ",".join(f"https://{member.endpoint(2379)}" for member in members)


def parse_machine(text: str) -> Machine:
    name, _, rest = text.partition("=")
    if not rest:
        raise argparse.ArgumentTypeError(f"'{text}' has no address; write NAME=IP, such as node1=10.0.0.21")
    if not HOST_NAME.fullmatch(name) or len(name) > NAME_LENGTH_MAX:
        raise argparse.ArgumentTypeError(f"'{name}' is not a lowercase host name of up to {NAME_LENGTH_MAX} characters")
    first, *others = rest.split(",")
    try:
        address = ipaddress.ip_address(first)
    except ValueError:
        raise argparse.ArgumentTypeError(f"'{first}' is not an IP address; DNS names follow the address, "
                                         "and ports cannot be chosen") from None
    if address.is_unspecified or address.is_multicast or "%" in first:
        raise argparse.ArgumentTypeError(f"'{first}' is not an address at which others can reach one machine")
    names = [f"DNS:{name}", f"IP:{address}", *map(parse_alternative_name, others)]
    return Machine(name, address, tuple(dict.fromkeys(names)))


def parse_alternative_name(text: str) -> str:
    if HOST_NAME.fullmatch(text):
        return f"DNS:{text}"
    try:
        return f"IP:{ipaddress.ip_address(text)}"
    except ValueError:
        raise argparse.ArgumentTypeError(f"'{text}' is neither a lowercase DNS name nor an IP address") from None


def parse_name(text: str) -> str:
    if not PLAIN_NAME.fullmatch(text):
        raise argparse.ArgumentTypeError(f"'{text}' is not a name of 1 to 63 characters [a-z0-9._-] that begins "
                                         "with a letter or digit")
    return text


def parse_zone(text: str) -> tuple[str, str]:
    node, _, zone = text.partition("=")
    if not zone:
        raise argparse.ArgumentTypeError(f"'{text}' has no zone; write NODE=ZONE, such as node1=rack-a")
    return node, parse_name(zone)


def parse_application(text: str) -> Identity:
    name, _, rest = text.partition("=")
    if not rest:
        raise argparse.ArgumentTypeError(f"'{text}' has no namespace; write NAME=NAMESPACE, such as billing=payments")
    for namespace in rest.split(","):
        if not NAMESPACE.fullmatch(namespace):
            raise argparse.ArgumentTypeError(f"'{namespace}' is not a namespace name: up to 63 characters "
                                             "[a-z0-9-], or DOMAIN.NAME")
    return Identity(parse_name(name), "user", tuple(rest.split(",")))


def parse_days(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,4}", text) or not 1 <= int(text) <= AUTHORITY_DAYS:
        raise argparse.ArgumentTypeError(f"'{text}' is not a number from 1 to {AUTHORITY_DAYS}")
    return int(text)


def require_unique(what: str, values: Iterable[object]) -> None:
    seen = set()
    for value in values:
        if value in seen:
            raise Failure(EXIT_USAGE, f"{what} {value} is given twice")
        seen.add(value)


def check_machines(flag: str, machines: Sequence[Machine], local: bool) -> None:
    require_unique(f"{flag}: the name", (machine.name for machine in machines))
    require_unique(f"{flag}: the address", (machine.address for machine in machines))
    for machine in machines:
        if machine.address.is_loopback != local:
            raise Failure(EXIT_USAGE, f"{flag}: {machine.address} " + (
                "is not a loopback address, which --local needs" if local else
                "is a loopback address; add --local for a trial on one machine"))


def require_odd(flag: str, members: Sequence[Machine]) -> None:
    if len(members) % 2 == 0:
        raise Failure(EXIT_USAGE, f"{flag}: {len(members)} members survive no more failures than "
                                  f"{len(members) - 1}; give an odd number")


def cluster_of(options: argparse.Namespace) -> Cluster:
    """Checks the options against each other."""
    identities = [*(Identity(name, "admin") for name in options.admin or ["admin"]), *options.app,
                  *(Identity(name, "reader") for name in options.monitor or ["prometheus"])]
    cluster = Cluster(options.etcd, options.node, dict(options.zone), identities)
    check_machines("--etcd", cluster.members, options.local)
    check_machines("--node", cluster.nodes, options.local)
    require_odd("--etcd", cluster.members)
    require_unique("--zone: the node", (node for node, _ in options.zone))
    if unknown := sorted(cluster.zones.keys() - {node.name for node in cluster.nodes}):
        raise Failure(EXIT_USAGE, f"--zone: there is no --node named {unknown[0]}")
    require_unique("the identity", (identity.name for identity in identities))
    if any(identity.name == "anonymous" for identity in identities):
        raise Failure(EXIT_USAGE, "the identity name anonymous is reserved")
    return cluster


def require_program(program: str, advice: str) -> None:
    if shutil.which(program) is None:
        raise Failure(EXIT_UNAVAILABLE, f"{program} is not on the PATH; {advice}")


def openssl(*words: str | Path, stdin: str = "", failure: str = "openssl failed") -> str:
    done = subprocess.run(["openssl", *words], input=stdin, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(EXIT_BAD_FILE, f"{failure}\n{done.stderr.strip()}")
    return done.stdout


def write(path: Path, text: str, *, replace: bool) -> None:
    """Writes the whole file or nothing, with mode 0600. Without `replace`, it fails if the file exists."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=path.parent) as scratch:
        draft = Path(scratch, path.name)
        with open(draft, "w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        if replace:
            os.replace(draft, path)
        else:
            os.link(draft, path)


def tokens_in(path: Path) -> list[str]:
    lines = (line.strip() for line in path.read_text("utf-8", "replace").splitlines())
    return [line for line in lines if line and not line.startswith("# ")]


class Generator:
    """Writes certificates and the files of etcd. It keeps all keys and certificates that are there already."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.root: Path = options.directory
        self.days: int = options.days
        self.local: bool = options.local
        self.etcd_version: str = options.etcd_version
        self.issued = 0

    def authority_files(self, name: str) -> tuple[Path, Path]:
        return self.root / "ca" / f"{name}-ca.pem", self.root / "ca" / f"{name}-ca.key"

    def ensure_authority(self, name: str) -> None:
        certificate, key = self.authority_files(name)
        if certificate.exists():
            return
        if copy := next(self.root.rglob(certificate.name), None):
            raise Failure(EXIT_BAD_FILE, f"{certificate} is missing, but {copy} shows that this CA is in use; "
                                         "restore the directory ca")
        extensions = ["basicConstraints=critical,CA:TRUE,pathlen:0", "keyUsage=critical,keyCertSign,cRLSign"]
        self.issue(certificate, key, f"Holdfast {name} CA", extensions, ["-signkey", key], AUTHORITY_DAYS)

    def trust(self, folder: Path, authority: str) -> None:
        """Copies a CA's certificate. An existing file is kept, because it may list a second CA during a rotation."""
        certificate, _ = self.authority_files(authority)
        if not (folder / certificate.name).exists():
            write(folder / certificate.name, certificate.read_text("utf-8"), replace=False)

    def ensure_certificate(self, folder: Path, stem: str, authority: str, common_name: str, usage: str,
                           names: Sequence[str] = ()) -> None:
        certificate, key = folder / f"{stem}.pem", folder / f"{stem}.key"
        ca_certificate, ca_key = self.authority_files(authority)
        self.trust(folder, authority)
        if certificate.exists():
            self.check_certificate(certificate, key, ca_certificate, names)
            return
        if not ca_key.exists():
            raise Failure(EXIT_BAD_FILE, f"{ca_key} is missing, and is needed to issue {certificate}")
        extensions = ["basicConstraints=critical,CA:FALSE", "keyUsage=critical,digitalSignature",
                      f"extendedKeyUsage={usage}", "authorityKeyIdentifier=keyid"]
        if names:
            extensions.append("subjectAltName=" + ",".join(names))
        self.issue(certificate, key, common_name, extensions, ["-CA", ca_certificate, "-CAkey", ca_key], self.days)

    @staticmethod
    def check_certificate(certificate: Path, key: Path, authority: Path, names: Sequence[str]) -> None:
        advice = "delete it to have a new one issued"
        if not key.exists():
            raise Failure(EXIT_BAD_FILE, f"{certificate} has no key {key.name}; {advice}")
        verify: list[str | Path] = ["verify", "-CAfile", authority]
        openssl(*verify, certificate, failure=f"{certificate} has expired or is not signed by {authority}; {advice}")
        for kind, _, name in (each.partition(":") for each in names):
            openssl(*verify, "-verify_ip" if kind == "IP" else "-verify_hostname", name, certificate,
                    failure=f"{certificate} is not valid for {name}; {advice}")

    def issue(self, certificate: Path, key: Path, common_name: str, extensions: list[str],
              signer: list[str | Path], days: int) -> None:
        if not key.exists():
            write(key, openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"), replace=False)
        failure = f"cannot issue {certificate}"
        request = openssl("req", "-new", "-key", key, "-subj", f"/CN={common_name}", failure=failure)
        with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=self.root) as file:
            file.write("\n".join(["subjectKeyIdentifier=hash", *extensions, ""]))
            file.flush()
            text = openssl("x509", "-req", *signer, "-sha256", "-days", str(days), "-extfile", file.name,
                           "-set_serial", str(1 + secrets.randbits(127)), stdin=request, failure=failure)
        write(certificate, text, replace=False)
        self.issued += 1

    def write_etcd(self, members: Sequence[Machine], overrides: Mapping[str, object]) -> None:
        """Writes the folders of the members and of etcd's administrator. `overrides` are further settings of etcd."""
        for member in members:
            self.write_member(member, members, overrides)
        self.ensure_certificate(self.root / "etcd-root", "etcd", "etcd", "root", CLIENT)

    def write_member(self, member: Machine, members: Sequence[Machine], overrides: Mapping[str, object]) -> None:
        folder = self.root / "etcd" / member.name
        # etcd compares a peer's source address with its certificate. On loopback, the source is always 127.0.0.1.
        source = ["IP:127.0.0.1"] if self.local else []
        self.ensure_certificate(folder, "peer", "etcd-peer", f"etcd-{member.name}", SERVER_AND_CLIENT,
                                [*member.alternative_names, *source])
        self.ensure_certificate(folder, "server", "etcd", f"etcd-{member.name}", SERVER, member.alternative_names)
        etc = folder.resolve() if self.local else Path("/etc/etcd")
        client_url, peer_url = (f"https://{member.endpoint(port)}" for port in (2379, 2380))
        # etcd 3.6 renames this setting, and 3.7 ignores a variable with the old name.
        experimental = "EXPERIMENTAL_" if self.etcd_version in ("3.4", "3.5") else ""
        settings = {
            "NAME": member.name,
            # Debian's package starts a cluster of one member in /var/lib/etcd/default when it is installed.
            "DATA_DIR": etc / "data" if self.local else "/var/lib/etcd/holdfast",
            "INITIAL_CLUSTER": ",".join(f"{each.name}=https://{each.endpoint(2380)}" for each in members),
            "LISTEN_PEER_URLS": peer_url,
            "INITIAL_ADVERTISE_PEER_URLS": peer_url,
            "PEER_CERT_FILE": etc / "peer.pem",
            "PEER_KEY_FILE": etc / "peer.key",
            "PEER_TRUSTED_CA_FILE": etc / "etcd-peer-ca.pem",
            "PEER_CLIENT_CERT_AUTH": "true",
            "LISTEN_CLIENT_URLS": client_url,
            "ADVERTISE_CLIENT_URLS": client_url,
            "CERT_FILE": etc / "server.pem",
            "KEY_FILE": etc / "server.key",
            "TRUSTED_CA_FILE": etc / "etcd-ca.pem",
            "CLIENT_CERT_AUTH": "true",
            "ENABLE_GRPC_GATEWAY": "false",
            "SNAPSHOT_COUNT": 10000,
            "AUTO_COMPACTION_MODE": "periodic",
            "AUTO_COMPACTION_RETENTION": "5m",
            f"{experimental}COMPACTION_BATCH_LIMIT": 50,
            "QUOTA_BACKEND_BYTES": ETCD_QUOTA_GIB << 30,
            **overrides,
        }
        lines = (f"ETCD_{name}={shlex.quote(str(value))}\n" for name, value in settings.items())
        write(folder / "etcd.env", HEADER + "".join(lines), replace=True)


class ClusterGenerator(Generator):
    """Fills the output directory of a cluster. It also keeps all tokens that are there already."""

    def __init__(self, options: argparse.Namespace, cluster: Cluster) -> None:
        super().__init__(options)
        self.cluster = cluster

    def run(self) -> None:
        manifest = {"etcd": client_urls(self.cluster.members),
                    "users": [node.etcd_user for node in self.cluster.nodes]}
        write(self.root / MANIFEST, json.dumps(manifest, indent=2) + "\n", replace=True)
        for name in AUTHORITIES:
            self.ensure_authority(name)
        self.write_etcd(self.cluster.members, {})
        tokens = {identity.name: self.write_client(identity) for identity in self.cluster.identities}
        for node in self.cluster.nodes:
            self.write_node(node, tokens)

    def write_client(self, identity: Identity) -> str:
        """Writes the files of one identity, and returns its token."""
        folder = self.root / "clients" / identity.name
        self.trust(folder, "api")
        if not (folder / "token").exists():
            write(folder / "token", secrets.token_hex(32) + "\n", replace=False)
        tokens = tokens_in(folder / "token")
        if len(tokens) != 1 or not re.fullmatch(r"[ -~]{16,4096}", tokens[0]):
            raise Failure(EXIT_BAD_FILE, f"{folder / 'token'} must hold one token of 16 to 4096 ASCII characters; "
                                         "delete it to have a new one created")
        if identity.role == "reader":
            write(folder / "prometheus.yml", HEADER + self.scrape_configuration(), replace=True)
        return tokens[0]

    def scrape_configuration(self) -> str:
        return f"""\
scrape_configs:
  - job_name: holdfast
    scheme: https
    tls_config:
      ca_file: api-ca.pem
    authorization:
      credentials_file: token
    static_configs:
      - targets: {json.dumps([node.endpoint(7422) for node in self.cluster.nodes])}
"""

    def write_node(self, node: Machine, tokens: dict[str, str]) -> None:
        folder = self.root / "nodes" / node.name
        self.ensure_certificate(folder, "api", "api", node.name, SERVER, node.alternative_names)
        self.ensure_certificate(folder, "node", "node", node.name, SERVER_AND_CLIENT, node.alternative_names)
        self.ensure_certificate(folder, "etcd", "etcd", node.etcd_user, CLIENT)
        for name, token in tokens.items():
            # A new token is added to the old ones, which clients may still use.
            path = folder / f"{name}.token"
            if not path.exists():
                write(path, token + "\n", replace=False)
            elif token not in tokens_in(path):
                with open(path, "a", encoding="utf-8") as file:
                    file.write(("" if path.read_bytes().endswith(b"\n") else "\n") + token + "\n")
        write(folder / "holdfast.toml", HEADER + self.node_configuration(node, folder), replace=True)

    def node_configuration(self, node: Machine, folder: Path) -> str:
        def path(installed: str) -> str:
            return json.dumps(str(folder.resolve() / Path(installed).name) if self.local else installed,
                              ensure_ascii=False)

        # Debian's package starts a single server in /var/lib/holdfast/data when it is installed.
        text = f"""\
data_dir = {path("/var/lib/holdfast/node")}
audit_log = {path("/var/log/holdfast/audit.jsonl")}
audit_file_bytes = "32MiB"
audit_keep_bytes = "2GiB"
audit_keep_for = "365d"
backup.dir = {path("/var/lib/holdfast/backups")}
listen = "{node.endpoint(7420)}"
http_listen = "{node.endpoint(7422)}"

[tls]
cert = {path("/etc/holdfast/api.pem")}
key = {path("/etc/holdfast/api.key")}

[node]
name = "{node.name}"
zone = "{self.cluster.zones.get(node.name, node.name)}"
listen = "{node.endpoint(7430)}"
peers = "{",".join(each.name for each in self.cluster.nodes)}"
ca = {path("/etc/holdfast/node-ca.pem")}
cert = {path("/etc/holdfast/node.pem")}
key = {path("/etc/holdfast/node.key")}

[etcd]
endpoints = "{",".join(member.endpoint(2379) for member in self.cluster.members)}"
prefix = "{ETCD_PREFIX}"
quota_bytes = "{ETCD_QUOTA_GIB}GiB"
ca = {path("/etc/holdfast/etcd-ca.pem")}
cert = {path("/etc/holdfast/etcd.pem")}
key = {path("/etc/holdfast/etcd.key")}

[ttl]
failover = "2s"
"""
        for identity in self.cluster.identities:
            text += f"""
[[identity]]
name = "{identity.name}"
role = "{identity.role}"
token_file = {path(f"/etc/holdfast/{identity.name}.token")}
"""
            if identity.namespaces:
                text += f"namespaces = {json.dumps(identity.namespaces)}\n"
        return text


def recorded_validity(root: Path) -> int | None:
    """Returns the validity in seconds if secure_tier.py has written the directory, and otherwise None."""
    try:
        return int(json.loads((root / MANIFEST).read_text("utf-8"))["tier"]["validity_seconds"])
    except (FileNotFoundError, NotADirectoryError, ValueError, KeyError, TypeError):
        return None


def prepare_directory(root: Path) -> None:
    if root.exists() and not root.is_dir():
        raise Failure(EXIT_USAGE, f"{root} is not a directory")
    root.mkdir(parents=True, exist_ok=True)
    if any(root.iterdir()) and not (root / MANIFEST).exists():
        raise Failure(EXIT_USAGE, f"{root} is not empty and was not created by this script; name a new directory")
    if root.stat().st_mode & 0o077:
        raise Failure(EXIT_USAGE, f"other users have access to {root}; run: chmod 700 {shlex.quote(str(root))}")


def print_summary(generator: Generator, members: Iterable[Machine], others: Iterable[tuple[str, str]]) -> None:
    """Prints the purpose of each folder. `others` has those that do not belong to etcd."""
    root = generator.root
    print(f"Certificates issued: {generator.issued}")
    rows = [("ca", "keep offline"), ("etcd-root", "for the administrator of etcd"),
            *((f"etcd/{member.name}", f"for etcd on {member.address}") for member in members), *others]
    width = max(len(str(root / folder)) for folder, _ in rows)
    for folder, purpose in rows:
        print(f"{root / folder!s:{width}}  {purpose}")


def create(options: argparse.Namespace) -> None:
    cluster = cluster_of(options)
    require_program("openssl", "install the package openssl")
    prepare_directory(options.directory)
    if recorded_validity(options.directory) is not None:
        raise Failure(EXIT_USAGE, f"{options.directory} has the files of a global tier; name another directory")
    generator = ClusterGenerator(options, cluster)
    generator.run()
    print_summary(generator, cluster.members, [
        *((f"nodes/{node.name}", f"for Holdfast on {node.address}") for node in cluster.nodes),
        *((f"clients/{each.name}", f"for a client with the role {each.role}") for each in cluster.identities)])


def create_etcd_users(options: argparse.Namespace) -> None:
    root = options.directory
    if not (root / MANIFEST).is_file():
        raise Failure(EXIT_USAGE, f"{root} has no {MANIFEST}; name the directory that this script has written")
    try:
        manifest = json.loads((root / MANIFEST).read_text("utf-8"))
        endpoints, users = str(manifest["etcd"]), [str(user) for user in manifest["users"]]
        prefix, creator = (TIER_PREFIX, "secure_tier.py") if "tier" in manifest else (ETCD_PREFIX, "create")
    except (ValueError, KeyError, TypeError) as error:
        raise Failure(EXIT_BAD_FILE, f"{root / MANIFEST} is damaged ({error}); repeat the command that has "
                                     "written it") from None
    require_program("etcdctl", "it is in etcd's release archive, and in the package etcd-client")
    # etcdctl rejects a flag whose variable is set too, and the caller's variables may be for another cluster.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCDCTL_")}
    connection = [f"--endpoints={endpoints}"]
    for flag, name in (("cacert", "etcd-ca.pem"), ("cert", "etcd.pem"), ("key", "etcd.key")):
        if not (path := root / "etcd-root" / name).is_file():
            raise Failure(EXIT_BAD_FILE, f"{path} is missing; restore it, or run `{creator}` again")
        connection.append(f"--{flag}={path}")

    commands = ["user add root --no-password", "user grant-role root root", f"role add {ETCD_ROLE}",
                f"role grant-permission {ETCD_ROLE} --prefix=true readwrite {prefix}/"]
    for user in users:
        commands += [f"user add {user} --no-password", f"user grant-role {user} {ETCD_ROLE}"]
    for command in [*commands, "auth enable"]:
        print(f"etcdctl {command}", flush=True)
        done = subprocess.run(["etcdctl", *connection, "--command-timeout=15s", *command.split()], env=environment,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode != 0 and "name already exists" not in done.stderr:
            raise Failure(EXIT_UNAVAILABLE, f"`etcdctl {command}` failed. Check that a majority of {endpoints} runs "
                                            f"with the files from {root}, and retry.\n{done.stderr.strip()}")


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Failure(EXIT_USAGE, f"{message}\nRun `{self.prog} --help` for the options.")


def add_common_options(command: argparse.ArgumentParser) -> None:
    command.add_argument("directory", type=Path, metavar="DIRECTORY", help="where to write the files")
    command.add_argument("--etcd-version", choices=("3.4", "3.5", "3.6", "3.7"), default="3.5",
                         help="the version of the members, which determines the names of their settings (default: 3.5)")
    command.add_argument("--days", type=parse_days, default=365,
                         help="how long new certificates are valid (default: 365). The CAs are valid for ten years")
    command.add_argument("--local", action="store_true",
                         help="for a trial on loopback addresses: use paths in DIRECTORY instead of /etc and /var")


def build_parser() -> Parser:
    parser = Parser(description=__doc__, epilog="Exit codes: 64 for a wrong option, 65 for a missing or unusable "
                    "certificate, key or token, 69 if a program or etcd is unavailable, 74 if a file cannot be "
                    "read or written.")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    summary = "Write one directory of files for each machine and each client"
    command = commands.add_parser("create", help=summary, description=f"{summary}. When you run the command again, it "
                                  "keeps all keys, certificates and tokens, creates the missing ones, and rewrites "
                                  "the configuration files. Options that name a machine or identity can be repeated.")
    command.set_defaults(run=create)
    machine = "NAME=IP[,ALIAS...]"
    command.add_argument("--etcd", type=parse_machine, action="append", required=True, metavar=machine,
                         help="an etcd member, which listens on IP. Its certificates are valid for NAME, IP and each "
                              "ALIAS, which is a DNS name or an IP address")
    command.add_argument("--node", type=parse_machine, action="append", required=True, metavar=machine,
                         help="a Holdfast node, in the same form. It may share a machine with an etcd member")
    command.add_argument("--zone", type=parse_zone, action="append", default=[], metavar="NODE=ZONE",
                         help="the failure zone of a node (default: each node has its own)")
    command.add_argument("--admin", type=parse_name, action="append", metavar="NAME",
                         help="an identity with the role admin (default: admin)")
    command.add_argument("--app", type=parse_application, action="append", default=[], metavar="NAME=NAMESPACE[,...]",
                         help="an identity with the role user, which may use only these namespaces")
    command.add_argument("--monitor", type=parse_name, action="append", metavar="NAME",
                         help="an identity with the role reader (default: prometheus)")
    add_common_options(command)

    summary = "Create the users and the role in the running etcd, and enable authentication"
    command = commands.add_parser("etcd-users", help=summary, description=f"{summary}. The command prints each "
                                  "etcdctl command that it runs, and is safe to repeat.")
    command.set_defaults(run=create_etcd_users)
    command.add_argument("directory", type=Path, metavar="DIRECTORY",
                         help="the directory that `create` or secure_tier.py has written")
    return parser


def main(parser: Parser) -> int:
    os.umask(0o077)
    try:
        options = parser.parse_args()
        options.run(options)
    except (Failure, OSError) as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return error.code if isinstance(error, Failure) else EXIT_IO
    return 0


if __name__ == "__main__":
    sys.exit(main(build_parser()))
