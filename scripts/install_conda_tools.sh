#!/usr/bin/env bash
# usage: install_conda_tools.sh PATH/kubernetes | PATH/grpc-tools | PATH/arm64-system/gcc
#
# Installs what Debian lacks from conda-forge, which needs micromamba. Programs go into the subfolder bin.
set -euo pipefail

case $#:${1:-} in
  1:*/kubernetes) packages=(kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0) ;;
  1:*/grpc-tools) packages=(grpcurl=1.9.3 traefik=3.7.1) ;;
  1:*/arm64-system/gcc) packages=(--platform linux-aarch64 --no-deps lib{gcc,stdcxx}{,-devel_linux-aarch64}"=16.2.0") ;;
  *) echo "usage: install_conda_tools.sh PATH/kubernetes | PATH/grpc-tools | PATH/arm64-system/gcc" >&2 && exit 64 ;;
esac
mkdir -p "$(dirname "$1")"
exec 9>"$1.lock"
flock 9  # Tests run side by side.
if grep -qsxF -- "${packages[*]}" "$1/installed"; then
  exit 0
fi
if ! command -v micromamba >/dev/null; then
  echo "install_conda_tools: ${1##*/} comes from conda-forge, but micromamba is not installed" >&2
  exit 69
fi
micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "${packages[@]}"
echo "${packages[*]}" >"$1/installed"
