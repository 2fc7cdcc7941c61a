#!/usr/bin/env bash
# usage: with_emulator.sh COMMAND...
#
# Runs the command in namespaces in which the kernel hands every program for arm64 to QEMU, so that such programs can
# start each other. The rest of the machine is not affected. It needs Linux 6.7 and the emulator of
# install_arm64_system.sh, but no root.
set -euo pipefail

if [[ ${1:-} != --inside ]]; then
  exec unshare --map-root-user --mount "${BASH_SOURCE[0]}" --inside "$@"
fi
if ! mount -t binfmt_misc none /proc/sys/fs/binfmt_misc; then
  echo "with_emulator: a user namespace has its own handlers for programs only from Linux 6.7" >&2
  exit 69
fi
qemu=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../build/arm64-system/qemu/qemu-aarch64")
# The first six fields of the package's entry recognize the programs. The others name the emulator and its flags.
printf '%s:%s:PF' "$(cut -d : -f 1-6 "${qemu}.conf")" "${qemu}" >/proc/sys/fs/binfmt_misc/register
# This root could not become another user, which tests of permissions would try. So the command is an ordinary user.
exec unshare --map-user=1000 --map-group=1000 "${@:2}"
