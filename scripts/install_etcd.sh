#!/usr/bin/env bash
# usage: install_etcd.sh [SUITE...]
#
# Puts the newest etcd 3.5 of Debian's suites into build/etcd/3.5, for the tests and the benchmarks, and prints its
# version. build/etcd/3.4 gets links to Debian 12's own etcd. Naming suites replaces what is installed.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
folder=${root}/build/etcd
# shellcheck source=scripts/debian_suites.sh
source "${root}/scripts/debian_suites.sh"

list_packages() {
  printf '%s\n' etcd-server etcd-client
}

is_usable() {
  [[ $(files/usr/bin/etcd --version) == "etcd Version: 3.5."* &&
    $(files/usr/bin/etcdctl version) == "etcdctl version: 3.5."* ]]
}

mkdir -p "${folder}/3.4"
flock "${folder}/3.4" ln -sf /usr/bin/etcd /usr/bin/etcdctl "${folder}/3.4"
install_from_suites "etcd 3.5" usr/bin "${folder}/3.5" "$@"
echo "etcd $("${folder}/3.5/etcd" --version | sed -n 's/^etcd Version: //p'), from Debian's $(<"${folder}/3.5/suite")"
