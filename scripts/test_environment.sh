#!/usr/bin/env bash
# usage: test_environment.sh
#
# Runs `./dev test` in a conda environment of environment.yml with the newest libraries, and then builds the C++ client
# there as a user's project does. It works on a copy of the checkout in build/environment, and needs micromamba.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
folder=${PWD}/build/environment

rm -rf "${folder}"
micromamba create --yes --quiet --prefix "${folder}/prefix" --file environment.yml
micromamba list --prefix "${folder}/prefix" '^(libgrpc|libprotobuf|libboost|rocksdb)$'
git clone --quiet --no-checkout . "${folder}/checkout"
git ls-files -z --cached --others --exclude-standard |
  tar --create --null --files-from - --ignore-failed-read | tar --extract --directory "${folder}/checkout"
cd "${folder}/checkout"
git add --all
micromamba run --prefix "${folder}/prefix" ./dev test
export CMAKE_GENERATOR=Ninja  # The system need not have make.
micromamba run --prefix "${folder}/prefix" tests/e2e/run tests/e2e/packaging/embed_test.py build/quick/holdfast
