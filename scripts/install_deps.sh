#!/usr/bin/env bash
# usage: install_deps.sh [--GROUP | PACKAGE]...
#        install_deps.sh --updates
#
# Installs the named groups and packages of scripts/packages.txt, or all of them, on Debian or Ubuntu, as root
# or through sudo, and asks nothing. With everything installed it returns at once and changes nothing.
# An active conda environment of environment.yml replaces the groups that `./dev try` and `./dev test` need.
#
# With --updates, it instead upgrades the installed packages from which a release takes files.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
# shellcheck source=scripts/environment.sh
source ./environment.sh

# first_among LINE NAMES: prints the first alternative of a line of packages.txt that is one of the lines of NAMES.
first_among() {
  local package
  for package in ${1//|/}; do
    if [[ $'\n'$2$'\n' == *$'\n'"${package}"$'\n'* ]]; then
      echo "${package}"
      return
    fi
  done
  return 1
}

# line_of PACKAGE: prints the line of packages.txt that names the package.
line_of() {
  local line
  while read -r line; do
    if [[ ${line} != "#"* ]] && first_among "${line}" "$1" >/dev/null; then
      echo "${line}"
      return
    fi
  done <packages.txt
  return 1
}

updates=""
if [[ $* == --updates ]]; then
  updates=yes
  set -- --server --stores
fi

if [[ $# -gt 0 ]] && uses_environment; then
  others=()
  for name in "$@"; do
    [[ ${name} =~ ^--(server|stores|quick|test|release)$ ]] || others+=("${name}")
  done
  [[ ${#others[@]} -gt 0 ]] || exit 0
  set -- "${others[@]}"
fi

wanted=$(sed '/^#/d; /^$/d' packages.txt)
if [[ $# -gt 0 ]]; then
  wanted=""
  for name in "$@"; do
    if [[ ${name} =~ ^--([a-z0-9]+)$ ]] && grep -q "^# ${BASH_REMATCH[1]}:" packages.txt; then
      wanted+=$(sed "1,/^# ${BASH_REMATCH[1]}:/d" packages.txt | sed '/^$/,$d')$'\n'
    elif line=$(line_of "${name}"); then
      wanted+=${line}$'\n'
    else
      echo "install_deps: ${name} is not in scripts/packages.txt" >&2
      exit 64
    fi
  done
fi
wanted=$(sort -u <<<"${wanted%$'\n'}")

missing_packages() {
  local installed line
  # What another package provides counts as well: a newer nodejs brings npm, and excludes Debian's.
  installed=$(dpkg-query -W -f='${db:Status-Status} ${Package} ${Provides}\n' | sed -n 's/^installed //p' |
    sed -E 's/\([^)]*\)//g' | tr -s ' ,' '\n' | grep -xF "${wanted// | /$'\n'}" || true)
  # Ubuntu 24.04 has the AWS CLI only as a snap, which dpkg does not know. Version 1 has other exit codes.
  if [[ ${wanted} == *awscli* && $(aws --version 2>/dev/null) == aws-cli/2.* ]]; then
    installed+=$'\nawscli'
  fi
  while read -r line; do
    first_among "${line}" "${installed}" >/dev/null || echo "${line}"
  done <<<"${wanted}"
}

# choose_packages LINE...: prints the first alternative of each line that apt can install, and fails if a line has none.
choose_packages() {
  local names offered line status=0
  read -ra names <<<"${*//|/}"
  offered=$(LC_ALL=C apt-cache policy "${names[@]}" |
    awk '/^[^ ]/ { name = $1; sub(/:$/, "", name) } $1 == "Candidate:" && $2 != "(none)" { print name }') || return
  for line in "$@"; do
    if ! first_among "${line}" "${offered}"; then
      echo "install_deps: this system's package sources do not offer ${line//|/or}" >&2
      status=1
    fi
  done
  return "${status}"
}

# Redis, etcd and PostgreSQL are started by tests and benches, on ports of their own. Debian
# would start them as services as well; this guard says no while we install.
guard=${DPKG_ROOT:-}/usr/sbin/policy-rc.d
saved_guard=""

forbid_service_starts() {
  if [[ -e ${guard} || -L ${guard} ]]; then
    saved_guard=$(mktemp -d)
    mv "${guard}" "${saved_guard}/policy-rc.d"
  fi
  trap restore_guard EXIT
  printf '#!/bin/sh\nexit 101\n' >"${guard}"
  chmod 755 "${guard}"
}

restore_guard() {
  rm -f "${guard}"
  if [[ -n ${saved_guard} ]]; then
    mv "${saved_guard}/policy-rc.d" "${guard}"
    rmdir "${saved_guard}"
  fi
}

# Prints the libraries of the programs with all that they depend on, and what scripts/release/image.py adds.
bundled_packages() {
  local libraries
  mapfile -t libraries < <(tr -s ' |' '\n' <<<"${wanted}" | grep -e '-dev$')
  apt-cache depends --recurse --installed --important "${libraries[@]}" | grep -E '^(lib|zlib)' | sort -u
  printf '%s\n' busybox-static ca-certificates tzdata
}

install_updates() {
  local bundled
  if [[ $(id -u) -ne 0 ]] && command -v sudo >/dev/null; then
    echo "installing the updates of bundled Debian packages through sudo"
    exec sudo bash "$(pwd)/$(basename "${BASH_SOURCE[0]}")" --updates
  elif [[ $(id -u) -ne 0 ]]; then
    echo "install_deps: installing updates needs root or sudo. The release is refused if it lacks any." >&2
    return
  fi
  apt-get update --error-on=any -o DPkg::Lock::Timeout=600
  mapfile -t bundled < <(bundled_packages)
  forbid_service_starts
  apt-get install --only-upgrade --no-remove "${apt_options[@]}" "${bundled[@]}" |
    sed '/is already the newest version\|^Skipping /d'
}

export DEBIAN_FRONTEND=noninteractive
apt_options=(-y --no-install-recommends -o DPkg::Lock::Timeout=600 -o Dpkg::Use-Pty=0)
if ! command -v apt-get >/dev/null; then
  if uses_environment; then
    echo "install_deps: this command needs Debian, because environment.yml lacks these packages: ${*:-all groups}" >&2
  else
    echo "install_deps: this system has no apt-get. ${environment_advice}" >&2
  fi
  exit 69
fi
if [[ -n ${updates} ]]; then
  install_updates
  exit
fi
mapfile -t missing < <(missing_packages)
if [[ ${#missing[@]} -eq 0 ]]; then
  exit 0
fi
if [[ $(id -u) -ne 0 ]]; then
  if ! command -v sudo >/dev/null; then
    echo "install_deps: run as root, or install sudo; missing: ${missing[*]}" >&2
    uses_environment || echo "${environment_advice}" >&2
    exit 77
  fi
  echo "installing ${#missing[@]} Debian packages through sudo"
  exec sudo bash "$(pwd)/$(basename "${BASH_SOURCE[0]}")" "$@"
fi

apt-get update -o DPkg::Lock::Timeout=600
if ! chosen=$(choose_packages "${missing[@]}"); then
  echo "install_deps: nothing was installed. Use Debian 12 or 13, with its security updates among apt's sources." >&2
  echo "For example, Debian 12 has clang-22 only in bookworm-security, which debootstrap does not add." >&2
  uses_environment || echo "${environment_advice}" >&2
  exit 69
fi
mapfile -t missing <<<"${chosen}"
echo "installing ${#missing[@]} Debian packages: ${missing[*]}"
forbid_service_starts
apt-get install "${apt_options[@]}" "${missing[@]}"
if command -v systemctl >/dev/null; then
  for service in redis-server:redis-server etcd-server:etcd postgresql:postgresql \
                 prometheus:prometheus caddy:caddy nginx-light:nginx; do
    if [[ " ${missing[*]} " == *" ${service%%:*} "* ]]; then
      systemctl --quiet disable "${service##*:}" || true  # nor at the next boot
    fi
  done
fi
mapfile -t missing < <(missing_packages)
if [[ ${#missing[@]} -ne 0 ]]; then
  echo "install_deps: still missing: ${missing[*]}" >&2
  exit 69
fi
