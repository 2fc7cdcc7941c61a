#!/usr/bin/env bash
# usage: put_object.sh TOKEN@LOCK FILE URL [OPTIONS OF CURL]
#
# Holdfast's guard for object stores with conditional writes (docs/guides/guards.md): reads the fence of
# the object, and replaces the object only if it is still that one.
#
# The fence is the first line of the object. In its metadata it would not do: an ETag may depend on
# the content alone, and then a newer holder that writes the same content would not change it.
#
# Exit codes: 64 the fence is wrong, 65 the object has none, 69 nothing was written, 74 it may have
# been, 76 the token is too old.
set -euo pipefail
export LC_ALL=C

fail() {
  echo "$2" >&2
  exit "$1"
}

# Prints the bytes of a lock's key in hexadecimal. Each %XX in a name stands for one byte, so
# orders/%41 and orders/A are the same lock.
key_of() {
  local name=$1
  while [[ -n ${name} ]]; do
    if [[ ${name} == %[[:xdigit:]][[:xdigit:]]* ]]; then
      printf '%02x' "0x${name:1:2}"
      name=${name:3}
    else
      printf '%02x' "'${name:0:1}"
      name=${name:1}
    fi
  done
}

[[ $# -ge 3 && -f $2 ]] || fail 64 "usage: put_object.sh TOKEN@LOCK FILE URL [OPTIONS OF CURL]"
fence=$1 file=$2 url=$3
shift 3
form='^[1-9][0-9]{0,15}@[^[:cntrl:]]{1,255}$'
[[ -n ${fence} ]] || fail 64 "FENCE_MISSING: a write needs a fence, TOKEN@LOCK"
[[ ${fence} =~ ${form} && ${fence%%@*} -lt $((2 ** 53)) ]] ||
  fail 64 "FENCE_MALFORMED: a fence is TOKEN@LOCK, such as 42@orders/17"

scratch=$(mktemp -d)
trap 'rm -r "${scratch}"' EXIT
curl=(curl --silent --show-error --globoff --speed-time 60 --output "${scratch}/answer"
  --write-out '%{http_code} %header{etag}' "$@" --url "${url}")

prepared=
for _ in {1..20}; do
  answer=$("${curl[@]}" --range 0-511) || exit 69
  case ${answer} in
    404*) condition="If-None-Match: *" seen=${fence} ;;
    416*) fail 65 "the object is empty, so it has no fence" ;;
    20[06]\ \"*)
      condition="If-Match: ${answer#* }"
      seen=$(head -n 1 "${scratch}/answer")
      [[ ${seen} =~ ${form} ]] || fail 65 "the object does not begin with a fence"
      [[ ${seen#*@} == "${fence#*@}" || $(key_of "${seen#*@}") == "$(key_of "${fence#*@}")" ]] ||
        fail 64 "FENCE_OTHER_LOCK: this is guarded by the lock ${seen#*@}, not by ${fence#*@}"
      [[ ${seen%%@*} -le ${fence%%@*} ]] ||
        fail 76 "FENCE_STALE: token ${fence%%@*} of ${fence#*@} is below ${seen%%@*}"
      ;;
    *) fail 69 "the object cannot be read with a strong ETag: HTTP ${answer}" ;;
  esac
  # The name keeps its first spelling, because the scripts of earlier releases accept no other.
  first_line=${fence%%@*}@${seen#*@}
  if [[ ${first_line} != "${prepared}" ]]; then
    cat <(printf '%s\n' "${first_line}") - <"${file}" >"${scratch}/new"
    prepared=${first_line}
  fi
  answer=$("${curl[@]}" --upload-file "${scratch}/new" --header "${condition}") || exit 74
  case ${answer} in
    2*) exit 0 ;;
    409* | 412*) ;; # another writer came between
    5*) fail 74 "the object may or may not have been written: HTTP ${answer}" ;;
    *) fail 69 "the object cannot be written: HTTP ${answer}" ;;
  esac
done
fail 69 "the object keeps changing"
