#!/usr/bin/env bash
# usage: first_lock.sh HOLDFAST [ADDRESS]
#
# Starts a server on a temporary directory, takes a lock, and stops the server again.
set -euo pipefail

holdfast=$1
address=${2:-127.0.0.1:17420}  # Not the default port, where a server may be running already.
scratch=$(mktemp -d)
printf '\n== starting a server on a temporary directory\n'
"${holdfast}" server --data-dir "${scratch}/data" --listen "${address}" 2>"${scratch}/log" &
server=$!
trap 'kill "${server}" 2>/dev/null && wait "${server}" || true; rm -rf "${scratch}"' EXIT

# tail ends when the server does, so a server that cannot start is not waited for.
if ! grep -q 'holdfast is ready' <(tail -n +1 -F --pid="${server}" "${scratch}/log" 2>/dev/null); then
  cat "${scratch}/log" >&2
  exit 69
fi

printf 'The server stops again after one lock. To keep one running:\n  %s server --data-dir data\n' "${holdfast}"
printf '\n== holdfast acquire orders/42 --ttl 30s --owner me\n'
"${holdfast}" acquire orders/42 --ttl 30s --owner me --endpoints "${address}"
