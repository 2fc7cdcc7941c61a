#!/usr/bin/env bash
# usage: install_kubernetes.sh FOLDER
#
# Installs kube-apiserver, kube-controller-manager, kubectl and helm into FOLDER/bin, for the tests of the Helm chart
# and of the Kubernetes Lease API. Debian has no API server, so they come from conda-forge, which needs micromamba.
set -euo pipefail

version=1.34.3
helm_version=4.2.0
if [[ $# -ne 1 ]]; then
  echo "usage: install_kubernetes.sh FOLDER" >&2
  exit 64
fi
mkdir -p "$(dirname "$1")"
exec 9>"$1.lock"
flock 9  # Tests run side by side.
if [[ -f $1/installed-${version}-${helm_version} ]]; then
  exit 0
fi
if ! command -v micromamba >/dev/null; then
  echo "install_kubernetes: micromamba is not installed" >&2
  exit 69
fi
micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge \
  "kubernetes-server=${version}" "kubernetes-client=${version}" "kubernetes-helm=${helm_version}"
touch "$1/installed-${version}-${helm_version}"
