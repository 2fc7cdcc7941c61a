#!/usr/bin/env bash
# usage: install_etcd.sh [--arm64] [--recorded | --newest | SUITE...]
#
# Puts an etcd 3.5 of Debian's suites into build/etcd/3.5, for the tests, the benchmarks and the release, and prints its
# version. It is the build of scripts/release/etcd.toml if a suite still has that, and otherwise the newest one.
# build/etcd/3.4 gets links to the system's own etcd, or Debian 12's programs if that one is newer.
#
# What is installed stays until the record changes. With --recorded, it stays only if it is the recorded build.
# --newest replaces it with the newest one, and naming suites with the newest one of those.
# With --arm64, the etcd 3.5 of that architecture goes into build/etcd/arm64/3.5 instead.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
folder=${root}/build/etcd
if [[ ${1:-} == --arm64 ]]; then
  architecture=arm64
  folder+=/arm64
  shift
fi
# shellcheck source=scripts/debian_suites.sh
source "${root}/scripts/debian_suites.sh"
record=${root}/scripts/release/etcd.toml
preferred=$(sed -n 's/^ *version *= *"\(.*\)".*/\1/p' "${record}")

list_packages() {
  printf '%s\n' etcd-server etcd-client
}

# Prints the suite that has the preferred version, or else the one with the newest version, and then the others.
order_suites() {
  local suite version versions=() suites=() place
  for suite in "$@"; do
    version=$(cd "${suite}" && read_suite "${suite}" >&2 &&
      suite_apt apt-cache show --no-all-versions etcd-server | sed -n 's/^Version: //p') || continue
    if [[ -n ${preferred} && ${version} == "${preferred}" ]]; then
      printf '%s\n' "${suite}" "$@" | awk '!seen[$0]++'
      return
    fi
    place=0
    while ((place < ${#versions[@]})) && dpkg --compare-versions "${versions[place]}" ge "${version}"; do
      place=$((place + 1))
    done
    versions=("${versions[@]:0:place}" "${version}" "${versions[@]:place}")
    suites=("${suites[@]:0:place}" "${suite}" "${suites[@]:place}")
  done
  printf '%s\n' "${suites[@]}"
}

# The package stays beside the programs, because a release takes etcd's licence and its list of modules from it.
is_usable() {
  [[ $(dpkg-deb --field etcd-server_*.deb Version) == 3.5.* ]] || return
  if [[ -z ${architecture:-} ]]; then  # A newer suite's build may need a newer C library.
    files/usr/bin/etcd --version >/dev/null && files/usr/bin/etcdctl version >/dev/null || return
  fi
  mv etcd-server_*.deb files/usr/bin/etcd-server.deb && cp "${record}" files/usr/bin/record
}

unpack_old_etcd() (
  # shellcheck disable=SC2317  # install_from_suites calls it.
  is_usable() {
    [[ $(files/usr/bin/etcd --version) == "etcd Version: 3.4."* ]]
  }
  [[ -f ${folder}/3.4/suite ]] || install_from_suites "etcd 3.4" usr/bin "${folder}/3.4" bookworm
)

if [[ $* == --newest ]]; then
  preferred=""
  set -- "${all_suites[@]}"
elif [[ $# -gt 0 && $* != --recorded ]]; then
  preferred=""
elif ! cmp -s "${record}" "${folder}/3.5/record" ||
  [[ $# -gt 0 && $(dpkg-deb --field "${folder}/3.5/etcd-server.deb" Version) != "${preferred}" ]]; then
  set -- "${all_suites[@]}"
else
  set --
fi

"${root}/scripts/install_deps.sh" debian-archive-keyring >&2  # Ubuntu lacks the keys of Debian's suites.
if [[ -n ${architecture:-} ]]; then
  install_from_suites "etcd 3.5 for ${architecture}" usr/bin "${folder}/3.5" "$@"
  exit
elif [[ -x /usr/bin/etcd && $(/usr/bin/etcd --version) != "etcd Version: 3.4."* ]]; then
  unpack_old_etcd
else
  mkdir -p "${folder}/3.4"
  flock "${folder}/3.4" ln -sf /usr/bin/etcd /usr/bin/etcdctl "${folder}/3.4"
fi
install_from_suites "etcd 3.5" usr/bin "${folder}/3.5" "$@"
echo "etcd $("${folder}/3.5/etcd" --version | sed -n 's/^etcd Version: //p'), from Debian's $(<"${folder}/3.5/suite")"
