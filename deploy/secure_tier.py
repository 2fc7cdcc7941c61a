#!/usr/bin/python3 -B
"""Writes the files of an external etcd that is the global tier of several regions, and each region's [global] table.

Install them as docs/operating/external-etcd.md explains, and then run `secure_cluster.py etcd-users`. To add a region,
repeat both commands with all regions. That keeps all keys and certificates, and the validity.
"""

import argparse
import collections
import dataclasses
import json
import math
import re
import sys

from secure_cluster import (CLIENT, ETCD_AUTHORITIES, EXIT_USAGE, LABEL, MANIFEST, NAME_LENGTH_MAX, TIER_PREFIX,
                            Failure, Generator, Machine, Parser, add_common_options, check_machines, client_urls, main,
                            parse_machine, prepare_directory, print_summary, recorded_validity, require_odd,
                            require_program, require_unique, write)

REGIONS_MAX = 16
HEARTBEAT_MS_MIN = 50
ROUND_TRIP_MS_MAX = 5000  # etcd refuses an election timeout above 50 s.
VALIDITY_SECONDS_DEFAULT = 6


@dataclasses.dataclass(frozen=True)
class Voter:
    site: str
    machine: Machine


@dataclasses.dataclass(frozen=True)
class Tier:
    """The etcd cluster that several regions share."""

    voters: list[Voter]
    regions: list[str]
    round_trip_ms: int

    @property
    def members(self) -> list[Machine]:
        return [voter.machine for voter in self.voters]

    @property
    def heartbeat_ms(self) -> int:
        return max(self.round_trip_ms, HEARTBEAT_MS_MIN)

    @property
    def election_ms(self) -> int:
        return 10 * self.heartbeat_ms

    @property
    def validity_seconds_min(self) -> int:
        """With less than four election timeouts, an election can outlast the validity."""
        return math.ceil(4 * self.election_ms / 1000)

    @property
    def validity_seconds_default(self) -> int:
        """After a cut in one direction, an election can take four timeouts and a few round trips."""
        return max(math.ceil(5 * self.election_ms / 1000), VALIDITY_SECONDS_DEFAULT)


def etcd_user_of(region: str) -> str:
    return f"holdfast-{region}"


def parse_region(text: str) -> str:
    if not re.fullmatch(LABEL, text) or len(text) > NAME_LENGTH_MAX:
        raise argparse.ArgumentTypeError(f"'{text}' is not a name of 1 to {NAME_LENGTH_MAX} characters [a-z0-9-] that "
                                         "begins and ends with a letter or digit")
    return text


def parse_voter(text: str) -> Voter:
    site, slash, machine = text.partition("/")
    if not slash or "=" in site:
        raise argparse.ArgumentTypeError(f"'{text}' has no site; write SITE/NAME=IP, such as paris/par1=10.0.0.11")
    return Voter(parse_region(site), parse_machine(machine))


def parse_round_trip(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,4}ms", text) or not 1 <= int(text[:-2]) <= ROUND_TRIP_MS_MAX:
        raise argparse.ArgumentTypeError(f"'{text}' is not a time from 1ms to {ROUND_TRIP_MS_MAX}ms")
    return int(text[:-2])


def parse_validity(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,3}s", text) or not 2 <= int(text[:-1]) <= 600:
        raise argparse.ArgumentTypeError(f"'{text}' is not a time from 2s to 600s")
    return int(text[:-1])


def tier_of(options: argparse.Namespace) -> Tier:
    """Checks the options against each other."""
    tier = Tier(options.voter, options.region, options.round_trip)
    check_machines("--voter", tier.members, options.local)
    (site, count), = collections.Counter(voter.site for voter in tier.voters).most_common(1)
    if 2 * count >= len(tier.voters):
        raise Failure(EXIT_USAGE, f"--voter: the site {site} has {count} of {len(tier.voters)} voters, so its loss "
                                  "would stop all domains; use three sites with 2 + 2 + 1 or 1 + 1 + 1 voters")
    require_odd("--voter", tier.members)
    require_unique("--region: the name", tier.regions)
    if len(tier.regions) > REGIONS_MAX:
        raise Failure(EXIT_USAGE, f"--region: a tier can have at most {REGIONS_MAX} regions")
    return tier


class TierGenerator(Generator):
    """Fills the output directory of a global tier."""

    def __init__(self, options: argparse.Namespace, tier: Tier, validity_seconds: int) -> None:
        super().__init__(options)
        self.tier, self.validity_seconds = tier, validity_seconds

    def run(self) -> None:
        manifest = {"etcd": client_urls(self.tier.members), "users": list(map(etcd_user_of, self.tier.regions)),
                    "tier": {"validity_seconds": self.validity_seconds}}
        write(self.root / MANIFEST, json.dumps(manifest, indent=2) + "\n", replace=True)
        for name in ETCD_AUTHORITIES:
            self.ensure_authority(name)
        self.write_etcd(self.tier.members, {
            "HEARTBEAT_INTERVAL": self.tier.heartbeat_ms,
            "ELECTION_TIMEOUT": self.tier.election_ms,
            "PRE_VOTE": "true",  # A voter that reconnects must not depose the leader. etcd 3.4 has this off.
            "AUTO_COMPACTION_RETENTION": "1h",
        })
        for region in self.tier.regions:
            folder = self.root / "regions" / region
            self.ensure_certificate(folder / "credentials", "global", "etcd", etcd_user_of(region), CLIENT)
            write(folder / "global.toml", self.global_table(region), replace=True)

    def global_table(self, region: str) -> str:
        """The table begins with an empty line, so that it can be appended to a file that lacks a final newline."""
        nearest_first = sorted(self.tier.voters, key=lambda voter: voter.site != region)
        return f"""
[global]
region = "{region}"
etcd = "{",".join(voter.machine.endpoint(2379) for voter in nearest_first)}"
prefix = "{TIER_PREFIX}"
validity = "{self.validity_seconds}s"
# A node that does not run its own etcd needs absolute paths here.
ca = "credentials/etcd-ca.pem"
cert = "credentials/global.pem"
key = "credentials/global.key"
"""


def choose_validity(options: argparse.Namespace, tier: Tier) -> int:
    """A running tier keeps its first validity, so a later run changes it only with --validity."""
    needed = tier.validity_seconds_min
    validity: int = options.validity or recorded_validity(options.directory) or tier.validity_seconds_default
    if validity < needed:
        raise Failure(EXIT_USAGE, f"a round trip of {tier.round_trip_ms}ms needs a validity of at least {needed}s, "
                                  f"not {validity}s; pass --validity {needed}s. A tier that regions have joined keeps "
                                  "its validity until you rebuild it")
    return validity


def create_tier(options: argparse.Namespace) -> None:
    tier = tier_of(options)
    validity = choose_validity(options, tier)
    require_program("openssl", "install the package openssl")
    prepare_directory(options.directory)
    if (options.directory / "nodes").exists():
        raise Failure(EXIT_USAGE, f"{options.directory} has the files of a cluster; name another directory")
    generator = TierGenerator(options, tier, validity)
    generator.run()
    print_summary(generator, tier.members, [(f"regions/{name}", f"for every node of {name}") for name in tier.regions])
    for region in tier.regions:
        print(f"\nOn every node of {region}, copy {options.directory / 'regions' / region / 'credentials'} into the "
              "folder of holdfast.toml,\nand append global.toml to that file:")
        print(generator.global_table(region), end="")


def build_parser() -> Parser:
    parser = Parser(description=__doc__, epilog="The exit codes are those of secure_cluster.py.")
    parser.set_defaults(run=create_tier)
    parser.add_argument("--voter", type=parse_voter, action="append", required=True, metavar="SITE/NAME=IP[,ALIAS...]",
                        help="an etcd member, which listens on IP, and the site with which it fails. No site may have "
                             "half of the voters. A region lists the voters of the site with its name first")
    parser.add_argument("--region", type=parse_region, action="append", required=True, metavar="NAME",
                        help="a region, which gets its own certificate and etcd user")
    parser.add_argument("--round-trip", type=parse_round_trip, required=True, metavar="TIME",
                        help="the longest round trip between two voters, such as 150ms. It becomes etcd's heartbeat "
                             f"interval (at least {HEARTBEAT_MS_MIN}ms), and the election timeout is ten times that")
    parser.add_argument("--validity", type=parse_validity, metavar="TIME",
                        help="global.validity, such as 10s, which must be at least four election timeouts (default: "
                             f"five of them, or {VALIDITY_SECONDS_DEFAULT}s if that is longer)")
    add_common_options(parser)
    return parser


if __name__ == "__main__":
    sys.exit(main(build_parser()))
