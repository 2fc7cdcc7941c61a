#!/usr/bin/env bash
# usage: install_etcd.sh [SUITE...]
#
# Puts the newest etcd 3.5 of Debian's suites into build/etcd/3.5, for the tests and the benchmarks, and prints its
# version. build/etcd/3.4 gets links to Debian 12's own etcd. It needs no root, and leaves the system's packages alone.
#
# The suites are tried in order. The first two keep changing, so a suite is passed over if it cannot be reached or
# verified, if its etcd is no longer 3.5, or if that does not run on this system. Naming suites replaces what is
# installed.
set -euo pipefail
folder=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/build/etcd
mirror=${HOLDFAST_DEBIAN_MIRROR:-http://deb.debian.org/debian}
suites=("$@")
[[ $# -gt 0 ]] || suites=(sid forky trixie)

# unpack SUITE: downloads into the current folder, with a sources list and a state of its own.
unpack() {
  local apt=(apt-get --quiet=2 -o "Dir::Etc::SourceList=${PWD}/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=${PWD}/lists" -o "Dir::Cache=${PWD}/cache" -o Dir::State::Status=/dev/null
    -o Acquire::Languages=none -o Acquire::Retries=2 -o Acquire::http::Timeout=30 -o "APT::Sandbox::User=$(id -un)")
  mkdir -p lists/partial cache
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror} $1 main" >sources.list
  "${apt[@]}" update --error-on=any && "${apt[@]}" download etcd-server etcd-client &&
    dpkg-deb --extract etcd-server_*.deb files && dpkg-deb --extract etcd-client_*.deb files
}

# is_usable FOLDER
is_usable() {
  [[ $("$1/etcd" --version) == "etcd Version: 3.5."* && $("$1/etcdctl" version) == "etcdctl version: 3.5."* ]]
}

mkdir -p "${folder}/3.4"
exec 9>"${folder}/lock"
flock 9  # Several commands may start at once.
ln -sf /usr/bin/etcd /usr/bin/etcdctl "${folder}/3.4"

if [[ $# -gt 0 || ! -f ${folder}/3.5/suite ]]; then
  scratch=$(mktemp -d "${folder}/download.XXXXXX")
  trap 'rm -rf "${scratch}"' EXIT
  found=""
  for suite in "${suites[@]}"; do
    mkdir -p "${scratch}/${suite}"
    if (cd "${scratch}/${suite}" && unpack "${suite}" && is_usable files/usr/bin); then
      found=${scratch}/${suite}/files/usr/bin
      break
    fi
    echo "install_etcd: Debian's ${suite} has no etcd 3.5 that can be used here" >&2
  done
  [[ -n ${found} ]] || exit 69
  echo "${suite}" >"${found}/suite"
  rm -rf "${folder}/3.5"
  mv "${found}" "${folder}/3.5"
fi
echo "etcd $("${folder}/3.5/etcd" --version | sed -n 's/^etcd Version: //p'), from Debian's $(<"${folder}/3.5/suite")"
