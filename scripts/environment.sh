# shellcheck shell=bash
# Tells whether the compilers and libraries come from a conda environment of environment.yml.

# Many people always have conda's base environment active, so the variable alone says nothing.
uses_environment() {
  [[ -n ${CONDA_PREFIX:-} && -x ${CONDA_PREFIX}/bin/grpc_cpp_plugin && -x ${CONDA_PREFIX}/bin/g++ ]]
}

# shellcheck disable=SC2034  # The scripts that source this file print it.
environment_advice="To get the compilers and libraries on any Linux and without root, run:
  micromamba create --file environment.yml
  micromamba activate holdfast"
