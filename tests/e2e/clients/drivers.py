"""Builds and runs the drivers of the conformance suite (clients/conformance/README.md)."""

import atexit
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from lib import harness
from lib import node

CLIENTS = os.path.join(harness.REPOSITORY, "clients")
DRIVERS = os.path.join(CLIENTS, "conformance")
BUILDING = threading.Lock()
CORRECT_PROGRAMS = {}  # By the function that has built each.


class Program:
    """The command that starts a driver, and the variables that it needs."""

    def __init__(self, *words, **env):
        self.words, self.env = list(words), env


def copy_library(language, folder, bug):
    """Copies a library into `folder`, and plants the bug in the copy."""
    target = os.path.join(folder, language)
    shutil.copytree(os.path.join(CLIENTS, language), target, ignore=shutil.ignore_patterns("node_modules", "dist"))
    if bug is not None:
        with open(os.path.join(target, bug["file"]), "r+", encoding="utf-8") as file:
            text = file.read()
            assert text.count(bug["find"]) == 1, f"{bug['file']} must contain {bug['find']!r} exactly once"
            file.seek(0)
            file.truncate()
            file.write(text.replace(bug["find"], bug["replace"]))
    return target


def run_tool(*words, cwd, **env):
    done = subprocess.run(words, cwd=cwd, env={**os.environ, **env}, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, f"{words}: exit {done.returncode}\n{done.stdout}"


def build_python(folder, bug, *options):
    return Program(sys.executable, os.path.join(DRIVERS, "python", "driver.py"), *options,
                   PYTHONPATH=os.path.join(copy_library("python", folder, bug), "src"))


def build_typescript(folder, bug):
    library = copy_library("typescript", folder, bug)
    tools = node.install(os.path.join(CLIENTS, "typescript"))
    os.symlink(os.path.join(tools, "node_modules"), os.path.join(library, "node_modules"))
    if bug is None:
        run_tool("npm", "run", "build", cwd=library)
    else:
        # These settings check no types, and the driver needs only CommonJS.
        run_tool("node_modules/.bin/tsc", "--project", "tsconfig.esm.json", "--module", "node16",
                 "--moduleResolution", "node16", "--outDir", "dist", cwd=library)
    return Program("node", os.path.join(DRIVERS, "typescript", "driver.mjs"), CONFORMANCE_LIBRARY=library)


def build_go(folder, bug):
    copy_library("go", folder, bug)
    source = shutil.copytree(os.path.join(DRIVERS, "go"), os.path.join(folder, "conformance", "go"))
    program = os.path.join(folder, "driver")
    run_tool("go", "build", "-trimpath", "-buildvcs=false", "-o", program, ".", cwd=source, GOPROXY="off")
    return Program(program)


def build_cpp(_folder, bug):
    """CMake builds this driver. A test build of the library has switches for its bugs."""
    program = os.path.join(os.path.dirname(harness.BINARY), "conformance_driver")
    return Program(program, *([] if bug is None else [bug["switch"]]))


def correct_program(build):
    """Returns the Program that `build` makes of a library without a planted bug. A test process builds it once."""
    with BUILDING:
        if build not in CORRECT_PROGRAMS:
            folder = tempfile.mkdtemp(prefix="holdfast-driver-")
            atexit.register(shutil.rmtree, folder)
            CORRECT_PROGRAMS[build] = build(folder, None)
        return CORRECT_PROGRAMS[build]


class Driver:
    """A running driver. Each message that it prints gets the field `received`, from time.monotonic()."""

    def __init__(self, words, env, log):
        self.log = log
        self.transcript = []
        self._changed = threading.Condition()
        self._responses, self._events, self._last_id = {}, [], 0
        self._jobs = {}  # The handle of each run_once, by its ID.
        with open(log, "wb") as errors:
            self.process = subprocess.Popen(words, env={**harness.clean_environment(), **env}, encoding="utf-8",
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            message = {**json.loads(line), "received": time.monotonic()}
            with self._changed:
                self.transcript.append(f"{message['received']:.3f} < {line.strip()}")
                if "event" in message:
                    self._events.append(message)
                else:
                    self._responses[message["id"]] = message
                self._changed.notify_all()

    def _wait(self, find, what):
        with self._changed:
            found = self._changed.wait_for(find, harness.DEADLINE)
        assert found, f"the driver did not print {what}"
        return found

    def send(self, command):
        """Returns the ID of the command."""
        self._last_id += 1
        if command["op"] == "run_once":
            self._jobs[self._last_id] = command["handle"]
        line = json.dumps({"id": self._last_id, **command})
        self.transcript.append(f"{time.monotonic():.3f} > {line}")
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        return self._last_id

    def response(self, *command_ids):
        """Waits for the response to any of these commands. A job that starts instead would keep it from coming."""
        def find():
            handles = [self._jobs[each] for each in command_ids if each in self._jobs]
            jobs = [each for each in self._events if each["event"] == "running" and each["handle"] in handles]
            assert not jobs, f"a job runs that should not: {jobs}"
            return next(filter(None, map(self._responses.get, command_ids)), None)
        return self._wait(find, f"a response to command {' or '.join(map(str, command_ids))}")

    def result(self, command_id):
        """Waits for the response to a command that must succeed."""
        response = self.response(command_id)
        assert "error" not in response, response
        return response

    def response_so_far(self, command_id):
        """Returns None while the command is pending."""
        with self._changed:
            return self._responses.get(command_id)

    def take_event(self, handle):
        """Waits for the oldest event of the handle that has not been taken yet."""
        event = self._wait(lambda: next((each for each in self._events if each.get("handle") == handle), None),
                           f"an event for {handle}")
        with self._changed:
            self._events.remove(event)
        return event

    def events_left(self):
        with self._changed:
            return list(self._events)

    def thread_count(self):
        return len(os.listdir(f"/proc/{self.process.pid}/task"))

    def finish(self):
        """Ends the driver's input, and returns its exit code."""
        self.process.stdin.close()
        return self.process.wait(harness.DEADLINE)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self._reader.join(harness.DEADLINE)
        self.process.stdout.close()
        self.process.stdin.close()

    def report(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return "\n".join(line[:300] for line in self.transcript[-40:]) + "\n" + log.read()[-3000:]
