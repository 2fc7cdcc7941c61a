#!/usr/bin/env bash
# usage: install_client_go.sh FOLDER [SUITE...]
#
# Puts the newest client-go of Debian's suites into FOLDER, with the Go compiler of the same suite, for the test of
# examples in Go. FOLDER/go runs that compiler with those libraries. Naming suites replaces what is installed.
set -euo pipefail
if [[ $# -lt 1 ]]; then
  echo "usage: install_client_go.sh FOLDER [SUITE...]" >&2
  exit 64
fi
# shellcheck source=scripts/debian_suites.sh
source "$(dirname "${BASH_SOURCE[0]}")/debian_suites.sh"

# Prints the compiler and the Go sources among the dependencies. The compiler needs none of the C libraries.
list_packages() {
  suite_apt apt-get install --print-uris --no-install-recommends golang-go golang-k8s-client-go-dev |
    sed -nE "s/^'[^']*' (golang-[^_]*)_.*/\1/p"
}

# With -trimpath, Go's build cache stays valid when the folder moves, so what this compiles is not compiled again.
is_usable() {
  cat >files/usr/go <<'SCRIPT'
#!/bin/sh
folder=$(cd "$(dirname "$0")" && pwd)
export GOROOT="${folder}/lib/go" GOPATH="${folder}/share/gocode"
export GO111MODULE=off GOTOOLCHAIN=local GOFLAGS=-trimpath CGO_ENABLED=0
exec "${GOROOT}/bin/go" "$@"
SCRIPT
  chmod +x files/usr/go
  nice -n 19 files/usr/go build k8s.io/client-go/tools/{clientcmd,leaderelection}
}

install_from_suites client-go usr "$(realpath -m "$1")" "${@:2}"
