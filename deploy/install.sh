#!/bin/sh
# Installs the portable tarball of Holdfast, after it has verified its checksum.
# `./dev release` fills in the version, and puts this script beside the tarball.
set -eu

version=@VERSION@

usage() {
  cat <<END
usage: sh install.sh [--prefix FOLDER] [SOURCE]

Installs Holdfast ${version} in FOLDER/lib/holdfast-${version}, and links its programs, man pages and
completions into FOLDER/bin and FOLDER/share. It starts no service.

  SOURCE           the folder or URL that has the tarball and SHA256SUMS
                   (default: the folder of this script)
  --prefix FOLDER  where to install (default: /usr/local for root, and ~/.local for other users)
END
}

# fail CODE MESSAGE
fail() {
  printf 'install.sh: %s\n' "$2" >&2
  exit "$1"
}

# fetch NAME: copies a file of the release into the scratch folder.
fetch() {
  case ${source} in
    http://* | https://*)
      if command -v curl >/dev/null; then
        curl --fail --silent --show-error --location --output "${scratch}/$1" "${source%/}/$1"
      else
        wget -q -O "${scratch}/$1" "${source%/}/$1"
      fi
      ;;
    *) cp -- "${source}/$1" "${scratch}/$1" ;;
  esac || fail 69 "cannot get $1 from ${source}"
}

# link PATH: makes PATH below the prefix point to the same path of the new release.
link() {
  if [ -d "${prefix}/$1" ] && [ ! -L "${prefix}/$1" ]; then
    printf 'Keeping the folder %s. The new files are in %s.\n' "${prefix}/$1" "${home}/$1"
    return
  fi
  [ ! -e "${prefix}/$1" ] || [ -L "${prefix}/$1" ] || printf 'Replacing %s.\n' "${prefix}/$1"
  mkdir -p "$(dirname "${prefix}/$1")"
  ln -sfn "${home}/$1" "${prefix}/$1"
}

main() {
  prefix=""
  source=""
  while [ $# -gt 0 ]; do
    case $1 in
      -h | --help) usage && exit 0 ;;
      --prefix=?*) prefix=${1#*=} ;;
      --prefix=) fail 64 "--prefix needs a folder" ;;
      --prefix)
        [ -n "${2:-}" ] || fail 64 "--prefix needs a folder"
        prefix=$2
        shift
        ;;
      -*) fail 64 "there is no option $1; see --help" ;;
      *)
        [ -z "${source}" ] || fail 64 "there is more than one source: ${source} and $1"
        source=${1#file://}
        ;;
    esac
    shift
  done
  source=${source:-$(dirname -- "$0")}
  [ ! -f "${source}" ] || source=$(dirname -- "${source}")  # The tarball itself names its folder.
  case ${prefix} in
    "") if [ "$(id -u)" = 0 ]; then prefix=/usr/local; else prefix=${HOME}/.local; fi ;;
    \~ | \~/*) prefix=${HOME}${prefix#?} ;;  # The shell does not expand it in --prefix=~/bin.
    /*) ;;
    *) prefix=${PWD}/${prefix} ;;
  esac

  # The scratch folder is on the target's file system, so that the unpacked release can be renamed into place.
  umask 022
  { mkdir -p "${prefix}/lib" && scratch=$(mktemp -d "${prefix}/lib/.holdfast.XXXXXX"); } ||
    fail 77 "cannot write to ${prefix}; use sudo, or choose another --prefix"
  trap 'rm -rf "${scratch}"' EXIT
  trap 'exit 130' HUP INT TERM
  prefix=$(cd "${prefix}" && pwd)

  name=holdfast-${version}-$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m)
  fetch SHA256SUMS
  expected=$(tr '\r' '\n' <"${scratch}/SHA256SUMS" |
    sed -n "s/^\([0-9a-f]\{64\}\) [ *]${name}\.tar\.gz[[:blank:]]*\$/\1/p")
  [ -n "${expected}" ] ||
    fail 69 "SHA256SUMS does not list ${name}.tar.gz; it is damaged, or the release has no build for this machine"
  fetch "${name}.tar.gz"
  actual=$(sha256sum <"${scratch}/${name}.tar.gz")
  [ "${actual%% *}" = "${expected}" ] ||
    fail 65 "${name}.tar.gz does not match its checksum in SHA256SUMS; nothing was installed"
  tar -xzf "${scratch}/${name}.tar.gz" -C "${scratch}"
  installed=$("${scratch}/${name}/bin/holdfast" --version) ||
    fail 69 "holdfast does not run in ${prefix}; is that file system mounted with noexec?"

  # Other versions stay, because running servers may still need their files.
  home=${prefix}/lib/holdfast-${version}
  [ ! -e "${home}" ] || mv "${home}" "${scratch}/replaced"
  mv "${scratch}/${name}" "${home}"
  cd "${home}"
  for path in bin/* share/man/*/* share/bash-completion/*/* share/zsh/*/* share/fish/*/* share/holdfast share/doc/*; do
    link "${path}"
  done

  printf 'Installed %s in %s.\n' "${installed}" "${prefix}/bin"
  case :${PATH}: in
    *:"${prefix}/bin":*) ;;
    *) printf 'That folder is not on your PATH. To add it, run:\n  export PATH="%s:%s"\n' "${prefix}/bin" "\$PATH" ;;
  esac
}

# A download that was cut off never gets here, so it installs nothing.
main "$@"
