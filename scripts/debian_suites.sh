# shellcheck shell=bash
# Unpacks packages of newer Debian suites into a folder. It needs no root, and leaves the system's packages alone.
#
# A script that sources this file defines two functions, which run in an empty folder:
#   list_packages  prints the names of the packages. It can ask `suite_apt`.
#   is_usable      checks the files that were unpacked into the folder `files`.
# It may also replace order_suites, and set `architecture` to get the packages of another one.

all_suites=(sid forky trixie)

# suite_apt PROGRAM WORD...: runs apt-get or apt-cache with the sources list and the state in the current folder.
suite_apt() {
  "$1" --quiet=2 -o "Dir::Etc::SourceList=${PWD}/sources.list" -o Dir::Etc::SourceParts=- \
    -o "Dir::State::Lists=${PWD}/lists" -o "Dir::Cache=${PWD}/cache" -o Dir::State::Status=/dev/null \
    -o Acquire::Languages=none -o Acquire::Retries=2 -o Acquire::http::Timeout=30 -o "APT::Sandbox::User=$(id -un)" \
    ${architecture:+-o "APT::Architecture=${architecture}" -o "APT::Architectures=${architecture}"} "${@:2}"
}

# read_suite SUITE [--with-updates]: downloads the suite's list of packages into the current folder, and verifies its
# signature. Only a released suite has updates.
read_suite() {
  local mirror=${HOLDFAST_DEBIAN_MIRROR:-http://deb.debian.org/debian}
  local sources=("${mirror} $1")
  [[ ! -f verified ]] || return 0
  [[ $# -eq 1 ]] || sources+=("${mirror} $1-updates" "${mirror%/}-security $1-security")
  mkdir -p lists/partial cache/archives/partial
  printf 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s main\n' "${sources[@]}" >sources.list
  suite_apt apt-get update --error-on=any && touch verified
}

# order_suites SUITE...: prints the suites in the order in which to try them. Each has a folder below the current one.
order_suites() {
  printf '%s\n' "$@"
}

# unpack_suite SUITE: downloads the packages into the current folder, and unpacks them into `files`.
unpack_suite() {
  local packages package
  read_suite "$1" || return
  mapfile -t packages < <(list_packages)
  suite_apt apt-get download "${packages[@]}" || return
  for package in ./*.deb; do
    dpkg-deb --extract "${package}" files || return
  done
}

# install_from_suites WHAT PART FOLDER [SUITE...]
#
# Makes the folder PART of the unpacked files the new FOLDER, and writes the name of the suite into FOLDER/suite. If
# FOLDER is there already, that happens only if suites are named. sid and forky keep changing, so a suite is
# passed over if it cannot be reached or verified, or if its files are not usable. If none is left, the exit code is 69.
install_from_suites() (
  local what=$1 part=$2 target=$3 suites=("${@:4}") suite
  mkdir -p "$(dirname "${target}")"
  exec 9>"${target}.lock"
  flock 9  # Several commands may start at once.
  if [[ ${#suites[@]} -eq 0 ]]; then
    [[ ! -f ${target}/suite ]] || return 0
    suites=("${all_suites[@]}")
  fi
  scratch=$(mktemp -d "${target}.download.XXXXXX")
  trap 'rm -rf "${scratch}"' EXIT
  (cd "${scratch}" && mkdir -p "${suites[@]}")
  for suite in $(cd "${scratch}" && order_suites "${suites[@]}"); do
    if (cd "${scratch}/${suite}" && unpack_suite "${suite}" && is_usable); then
      echo "${suite}" >"${scratch}/${suite}/files/${part}/suite"
      rm -rf "${target}"
      mv "${scratch}/${suite}/files/${part}" "${target}"
      return 0
    fi
    echo "$(basename "$0" .sh): Debian's ${suite} has no ${what} that can be used here" >&2
  done
  return 69
)
