#!/usr/bin/env bash
# usage: install_toolchain.sh
#
# Gives a Debian system GCC 16, CMake 4.4 and Node.js 26, which its own packages lack. They come from conda-forge, and
# compile against Debian's libraries. It needs root and micromamba. Their commands in /usr/local/bin and GCC's runtime
# libraries then take precedence over Debian's, so it is meant for containers and build machines.
set -euo pipefail

prefix=/opt/holdfast-toolchain
machine=$(uname -m)
case ${machine} in
  x86_64) platform=linux-64 ;;
  aarch64) platform=linux-aarch64 ;;
  *) echo "install_toolchain: there is no toolchain for ${machine}" >&2 && exit 69 ;;
esac
if [[ $(id -u) -ne 0 ]] || ! command -v micromamba >/dev/null; then
  echo "install_toolchain: this needs root and micromamba" >&2
  exit 77
fi

apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends binutils ca-certificates git libc6-dev
# CMake and Node.js have a prefix of their own, because GCC would search the headers that they bring.
create=(micromamba create --yes --quiet --override-channels --channel conda-forge --prefix)
"${create[@]}" "${prefix}/gcc" "gxx_impl_${platform}=16"
"${create[@]}" "${prefix}/tools" cmake=4.4 nodejs=26
micromamba clean --yes --quiet --force-pkgs-dirs
ln -sf "${prefix}"/tools/bin/{cmake,cpack,ctest,node,npm,npx} /usr/local/bin

# This GCC expects a C library of its own, and does not know Debian's folders for each architecture.
compiler=${prefix}/gcc/bin/${machine}-conda-linux-gnu
own_libraries=$(dirname "$("${compiler}-gcc" -print-libgcc-file-name)")
flags="--sysroot=/ -B${own_libraries} -B/usr/lib/${machine}-linux-gnu -idirafter /usr/include/${machine}-linux-gnu"
for name in cc:gcc gcc:gcc c++:g++ g++:g++; do
  rm -f "/usr/local/bin/${name%:*}"
  printf '#!/bin/sh\nexec %s %s "$@"\n' "${compiler}-${name#*:}" "${flags}" >"/usr/local/bin/${name%:*}"
  chmod 755 "/usr/local/bin/${name%:*}"
done

# The prefix has further libraries, which must not replace Debian's. Its specs would make every program search there.
rm "${own_libraries}/specs" "${prefix}/gcc/lib/libzstd.so"
mkdir -p "${prefix}/runtime"
ln -sf "${prefix}"/gcc/lib/lib{gcc_s.so.1,stdc++.so.6,tsan.so.2} "${prefix}/runtime"
echo "${prefix}/runtime" >/etc/ld.so.conf.d/00-holdfast-toolchain.conf
ldconfig
