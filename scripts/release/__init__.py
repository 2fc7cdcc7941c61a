"""The parts of scripts/make_release.py. docs/internals/releasing.md describes what they produce."""
