#!/usr/bin/env python3
"""Checks the formal models of models/ with spin. The head comment of each says what it proves.

Usage: check_models.py [--deep] [--planted NAME] [--trail] [--jobs N] [--seconds N]
                       [--megabytes N] [--json FILE] [MODEL.pml ...]

The head comment of a model lists its runs, a line each:

 *   plant NAME [BOUND=N ...]  the error that is planted by -DNAME, at an `#ifdef NAME`
 *   also BOUND=N ...          the model as it is, with other bounds
 *   deep BOUND=N ...          the same, in minutes: only with --deep

- The model as it is must hold in each run: no error, in a search that is complete. And each of its
  statements must be reached in at least one of them, but those that are marked `Never(rule)`. So
  every event that the model prints does happen.
- Spin must find each planted error.

--planted runs one planted error only. --trail prints a short way to each error that is found, in
the words of the model. Exit code: 0 all as it must be, 1 not, 64 usage, 69 spin or gcc is missing.
"""

import argparse
import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
DEPTH = 4_000_000
DEEPER = 8  # times as much of everything for a run that is `deep`
SHORT = [300, 600, 1_200]  # a search that goes no deeper finds most planted errors at once
TRAIL = 100  # events of a way that are printed
SHORTEN_SECONDS = 120  # No further search for a shorter trail starts after this time.
HEAD = re.compile(r"^ \*   (plant|also|deep) (\S+(?: \w+=\d+)*)", re.M)
RULE = re.compile(r"\b(?:Must|Never)\(([^,()]+)")


class Broken(Exception):
    """The model or a tool does not do what it must; the message says what."""


class Model:
    def __init__(self, path):
        self.name = os.path.basename(path)
        with open(path, encoding="utf-8") as file:
            self.text = file.read()
        self.lines = self.text.splitlines()
        found = HEAD.findall(self.text.partition("*/")[0])
        self.planted = [rest.split() for kind, rest in found if kind == "plant"]
        self.also = [rest.split() for kind, rest in found if kind == "also"]
        self.deep = [rest.split() for kind, rest in found if kind == "deep"]
        for name, *_ in self.planted:
            if not re.search(rf"^#.*\b{name}\b", self.text, re.M):
                raise Broken(f"{self.name} does nothing about its planted error {name}")

    def rule_at(self, line):
        """The rule of the assertion that is on this line, or ends there."""
        for text in reversed(self.lines[max(line - 4, 0):line]):
            if match := RULE.search(text):
                return match.group(1).strip()
        return f"line {line}"


class Run:
    """One search: of the model as it is, or with a planted error."""

    def __init__(self, model, defines, planted, limits):
        self.model, self.defines, self.planted, self.limits = model, defines, planted, limits
        self.deep = DEEPER if defines in model.deep else 1
        self.states = self.depth = self.errors = 0
        self.seconds = 0.0
        self.output = self.rule = self.failure = ""
        self.trail, self.idle = [], set()

    @property
    def name(self):
        return " ".join([self.model.name.removesuffix(".pml"), *self.defines])

    def execute(self):
        begin = time.monotonic()
        try:
            with tempfile.TemporaryDirectory(prefix="models.") as folder:
                self.search(folder)
        except Broken as error:
            self.failure = str(error)
        self.seconds = time.monotonic() - begin
        return self

    def call(self, folder, *command, check=True):
        try:
            done = subprocess.run(command, cwd=folder, text=True, capture_output=True, check=False,
                                  timeout=self.limits.seconds * self.deep)
        except subprocess.TimeoutExpired as error:
            raise Broken(f"{command[0]} took more than {error.timeout} s") from error
        if check and done.returncode != 0:
            output = (done.stdout + done.stderr).strip()
            raise Broken(f"{command[0]} does not take it: {output[-2000:]}")
        return done.stdout + done.stderr

    def search(self, folder):
        with open(os.path.join(folder, self.model.name), "w", encoding="utf-8") as file:
            file.write(self.model.text)
        defines = [f"-D{define}" for define in self.defines]
        # -o3: statements are not merged, so that each is seen to be reached or not.
        generated = self.call(folder, "spin", *defines, "-o3", "-a", self.model.name)
        if "rror:" in generated:
            raise Broken(f"spin does not take it: {generated.strip()[:2000]}")
        self.compile(folder, *self.optimization())
        for depth in (SHORT if self.planted else []) + [DEPTH * self.deep]:
            self.output = self.call(folder, "./pan", f"-m{depth}",
                                    "-w25" if self.deep > 1 else "-w21", check=False)
            self.judge()
            if self.errors > 0:
                break
        if self.errors > 0:
            if self.limits.trail or not self.planted:
                self.shorten(folder)
            self.follow(folder, defines)
        elif self.planted:
            raise Broken("the planted error is not found")
        elif "Search not completed" in self.output or "max search depth too small" in self.output:
            raise Broken(f"the search is not complete: {self.output.strip()[:300]}")

    def optimization(self):
        """Returns the compiler options for this run. Optimizing pays only if the search is long."""
        if self.deep > 1:
            return ["-O2", "-DCOLLAPSE"]
        # Most planted errors are found at once. Each step of a search goes through a switch with
        # thousands of cases, for which GCC 16 builds no jump table at -O0 unless it is asked to.
        return ["-O0", "-fjump-tables"] if self.planted else ["-Og"]

    def compile(self, folder, *how):
        self.call(folder, "gcc", "-w", "-DSAFETY", f"-DMEMLIM={self.limits.megabytes * self.deep}",
                  *how, "-o", "pan", "pan.c")

    def shorten(self, folder):
        """A whole search of what is not deep, then of what is a little deeper, and so on for a
        while. If none finds the error, the way that is known stays."""
        self.compile(folder, "-O1", "-DREACH")
        until = time.monotonic() + SHORTEN_SECONDS
        for depth in range(40, self.depth, 20):
            try:
                found = "errors: 1" in self.call(folder, "./pan", f"-m{depth}", check=False)
            except Broken:
                return
            if found or time.monotonic() > until:
                return

    def judge(self):
        numbers = re.search(r"depth reached (\d+), errors: (\d+)", self.output)
        states = re.search(r"^\s*([\d.e+]+) states, stored", self.output, re.M)
        if numbers is None or states is None:
            raise Broken(f"pan gives no result: {self.output.strip()[-2000:]}")
        self.depth, self.errors = int(numbers.group(1)), int(numbers.group(2))
        self.states = int(float(states.group(1)))
        found = re.findall(r"^\t[\w./-]*:(\d+), state (\d+), \"(.*)\"$", self.output, re.M)
        self.idle = {(int(state), int(line), text) for line, state, text in found
                     if text != "-end-" and "Never(" not in self.model.lines[int(line) - 1]}

    def follow(self, folder, defines):
        """The events on the way to the error, and the rule that it breaks."""
        replay = self.call(folder, "spin", "-t", "-T", *defines, self.model.name, check=False)
        # Where files are made within a tick of the clock, it takes the model for newer.
        replay = re.sub(r"^spin: warning, .*\n", "", replay, flags=re.M)
        events, _, rest = replay.partition("spin: ")
        self.trail = [line for line in events.splitlines() if line.strip()]
        if match := re.search(r":(\d+), Error: assertion violated", rest):
            self.rule = self.model.rule_at(int(match.group(1)))
        elif "invalid end state" in self.output:
            self.rule = "nobody is stuck"
        if not self.planted:
            self.failure = f"it does not hold: {self.rule}"

    def report(self, with_trail):
        verdict = "FAILED" if self.failure else "found" if self.planted else "holds"
        print(f"{self.name:36} {verdict:7} {self.states:>10,} states  depth {self.depth:>6,} "
              f"{self.seconds:6.1f} s  {self.rule}", flush=True)
        if self.failure:
            print(f"  {self.failure}")
        if self.trail and (with_trail or (self.failure and not self.planted)):
            print("".join(f"    {event}\n" for event in self.trail[-TRAIL:]), end="")


def never_reached(runs):
    """What no run of a model has reached, as one line each."""
    idle = set.intersection(*(run.idle for run in runs))
    return sorted({f"{runs[0].model.name}:{line}: {text}" for _, line, text in idle})


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.exit(64, f"check_models: {message}\n")


def parse_arguments():
    parser = Parser(description=__doc__.splitlines()[0])
    parser.add_argument("models", nargs="*", metavar="MODEL.pml", help="default: all of models/")
    parser.add_argument("--deep", action="store_true", help="with the larger bounds, too")
    parser.add_argument("--planted", metavar="NAME", help="only this planted error")
    parser.add_argument("--trail", action="store_true", help="a short way to each error")
    parser.add_argument("--jobs", type=int, default=min(os.cpu_count() or 1, 4))
    # This only ends a search that has run away, so it is about five times what the longest one needs.
    parser.add_argument("--seconds", type=int, default=300,
                        help="limit of each step of a run; eight times that of a deep one")
    parser.add_argument("--megabytes", type=int, default=1500,
                        help="limit of each search; eight times that of a deep one")
    parser.add_argument("--json", metavar="FILE", help="figures of all runs")
    return parser, parser.parse_args()


def load(parser, options):
    folder = os.path.join(ROOT, "models")
    paths = options.models or sorted(
        os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(".pml"))
    try:
        return [Model(path) for path in paths]
    except OSError as error:
        return parser.error(f"{error.filename}: {error.strerror}")


def runs_of(model, options):
    bounds = [[], *model.also, *(model.deep if options.deep else [])]
    runs = [Run(model, defines, False, options) for defines in bounds]
    planted = [Run(model, defines, True, options) for defines in model.planted]
    if options.planted:
        return [run for run in planted if run.defines[0] == options.planted]
    return runs + planted


def main():
    parser, options = parse_arguments()
    for tool in ("spin", "gcc"):
        if shutil.which(tool) is None:
            print(f"check_models: {tool} is missing, see docs/internals/dependencies.md", file=sys.stderr)
            return 69
    try:
        models = load(parser, options)
    except Broken as error:
        print(f"FAILED  {error}")
        return 1
    runs = [run for model in models for run in runs_of(model, options)]
    if not runs:
        parser.error(f"no model has a planted error {options.planted}")
    with concurrent.futures.ThreadPoolExecutor(max_workers=max(options.jobs, 1)) as pool:
        for run in pool.map(Run.execute, runs):
            run.report(options.trail)
    failed = sum(bool(run.failure) for run in runs)
    for model in models:
        sound = [run for run in runs if run.model is model and not run.planted]
        if sound and not any(run.failure for run in sound) and (idle := never_reached(sound)):
            failed += 1
            print(f"{model.name} FAILED  never reached:\n    " + "\n    ".join(idle))
    if options.json:
        fields = ("name", "planted", "states", "depth", "seconds", "rule", "failure")
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump([{field: getattr(run, field) for field in fields} for run in runs], file,
                      indent=1)
    planted = [run for run in runs if run.planted]
    print(f"models: {len(models)}, runs: {len(runs)}, planted errors found: "
          f"{sum(not run.failure for run in planted)} of {len(planted)}, failed: {failed}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
