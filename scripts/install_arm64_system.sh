#!/usr/bin/env bash
# usage: install_arm64_system.sh
#
# Fills build/arm64-system with what cmake/arm64.cmake compiles against. It needs no root, and leaves the system's
# packages alone. `gcc` gets GCC's standard library from conda-forge, which needs micromamba. `root` gets the arm64
# libraries of this release of Debian, and is unpacked again when Debian has updated one of them. `qemu` gets the
# emulator from a newer suite, because Debian 12's lacks PR_SET_CHILD_SUBREAPER, which `holdfast lock` needs.
set -euo pipefail
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
folder=$(dirname "${scripts}")/build/arm64-system
root=${folder}/root
# shellcheck source=scripts/debian_suites.sh
source "${scripts}/debian_suites.sh"

list_packages() {
  echo qemu-user
}

# Keeps only the emulator for arm64, which is linked statically, and its entry for binfmt_misc.
is_usable() {
  mkdir files/kept && cp files/usr/bin/qemu-aarch64 files/usr/share/qemu/binfmt.d/qemu-aarch64.conf files/kept &&
    files/kept/qemu-aarch64 --version >/dev/null
}

# Prints the libraries that the programs and the unit tests need. gRPC's config file insists on its plugin too.
list_libraries() {
  local line name
  printf '%s\n' busybox-static libc6-dev protobuf-compiler-grpc
  sed -nE '/^# (server|stores|test):/,/^$/ { /-dev$/p }' "${scripts}/packages.txt" | while read -r line; do
    for name in ${line//|/}; do
      if suite_apt apt-cache show "${name}" 2>/dev/null | grep -c '^Package:' >/dev/null; then
        echo "${name}"
        break
      fi
    done
  done
}

# unpack PACKAGE: also enters it into the root's own dpkg database, from which a release takes its licences and its
# dependencies. dpkg itself would run the package's scripts. The paths are this machine's, as dpkg-shlibdeps needs them.
unpack() {
  local database=${root}/var/lib/dpkg name part
  name=$(dpkg-deb --field "$1" Package)
  mkdir -p "${database}/info"
  dpkg-deb --vextract "$1" "${root}" | while read -r path; do
    [[ ${path} == */ ]] || echo "${root}${path#.}"
  done >"${database}/info/${name}.list"
  for part in shlibs symbols; do
    dpkg-deb --info "$1" "${part}" >"${database}/info/${name}.${part}" 2>/dev/null ||
      rm "${database}/info/${name}.${part}"
  done
  { dpkg-deb --field "$1"; printf 'Status: install ok installed\n\n'; } >>"${database}/status"
}

make_root() {
  local package link
  rm -rf "${root}"
  for package in cache/archives/*.deb; do
    unpack "${package}"
  done
  find "${root}" -type l -lname '/*' | while read -r link; do
    ln -sfnr "${root}$(readlink "${link}")" "${link}"
  done
  # Under the emulator, the programs load these libraries from the root, and Debian's are too old.
  cp --remove-destination "${folder}/gcc/lib/libstdc++.so.6" "${root}/usr/lib/aarch64-linux-gnu"
  cp --remove-destination "${folder}/gcc/lib/libgcc_s.so.1" "${root}/lib/aarch64-linux-gnu"
  # Abseil asks the linker for this library, and only the package of Debian's own compiler has the link.
  ln -s libatomic.so.1 "${root}/usr/lib/aarch64-linux-gnu/libatomic.so"
}

if [[ ${folder} == *[[:space:]]* ]]; then
  echo "install_arm64_system: pkg-config cannot handle the space in ${folder}, so move the checkout" >&2
  exit 64
fi
"${scripts}/install_conda_tools.sh" "${folder}/gcc"
[[ -f ${folder}/qemu/suite ]] || install_from_suites QEMU kept "${folder}/qemu" trixie forky sid
architecture=arm64
mkdir -p "${folder}/apt"
cd "${folder}/apt"
exec 9>lock
flock 9
rm -f verified
read_suite "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" --with-updates
mapfile -t packages < <(list_libraries)
install=(apt-get install --yes --no-install-recommends "${packages[@]}")
# The location counts too, because the database has absolute paths.
wanted=$(echo "${folder}" && cat "${folder}/gcc/installed" && suite_apt "${install[@]}" --simulate | grep '^Inst' | sort)
if [[ ! -f ${root}/installed || $(<"${root}/installed") != "${wanted}" ]]; then
  echo "unpacking $(grep -c '^Inst' <<<"${wanted}") Debian packages for arm64"
  suite_apt "${install[@]}" --download-only
  make_root
  suite_apt apt-get clean
  echo "${wanted}" >"${root}/installed"
fi
