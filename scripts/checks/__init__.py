"""Chooses and runs the checks of `./dev ci` and `./dev check`. scripts/run_checks.py is the program."""
