#!/bin/sh
# Generates the Python stubs. Usage: generate.sh [PROTO_FOLDER [OUT_FOLDER]]
set -eu
here=$(cd "$(dirname "$0")" && pwd)
proto=${1:-/usr/share/holdfast/proto}
out=${2:-${here}/generated}
fail() {
  echo "generate.sh: $1" >&2
  exit 69
}
[ -f "${proto}/holdfast/v1/locks.proto" ] ||
  fail "no holdfast/v1/locks.proto in ${proto}: pass the proto directory of your checkout, or install the holdfast package"
plugin=$(command -v protoc >/dev/null && command -v grpc_python_plugin) ||
  fail "protoc or grpc_python_plugin is missing: apt install protobuf-compiler protobuf-compiler-grpc"
mkdir -p "${out}"
protoc --proto_path="${proto}" --python_out="${out}" --grpc_out="${out}" \
  --plugin=protoc-gen-grpc="${plugin}" \
  "${proto}"/holdfast/v1/types.proto "${proto}"/holdfast/v1/locks.proto
