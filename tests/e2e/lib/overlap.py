"""Lets the next test case begin while an earlier one only waits for real time to pass.

Cases still begin one after the other, so their set-up and their busy parts do not compete for the machine.
"""

import threading
import unittest
from collections.abc import Callable

_changed = threading.Condition()
_running: list["_Run"] = []  # the cases that are not reported yet


class _Run:
    """One case on its own thread. It records the calls to its test result, which is not thread-safe."""

    failfast = False

    def __init__(self, result: unittest.TestResult) -> None:
        self.result = result
        self.calls: list[tuple[Callable, tuple]] = []
        self.waits = False
        self.done = False

    def __getattr__(self, name: str) -> Callable:
        method = getattr(self.result, name)
        return lambda *arguments: self.calls.append((method, arguments))

    def execute(self, run: Callable) -> None:
        try:
            run(self)
        finally:
            with _changed:
                self.done = True
                _changed.notify_all()


def _report_until(condition: Callable[[], bool]) -> None:
    """Reports the cases that end, until the condition holds."""
    with _changed:
        while True:
            for ended in [run for run in _running if run.done]:
                _running.remove(ended)
                for method, arguments in ended.calls:
                    method(*arguments)
            if condition():
                return
            _changed.wait()


class Overlapping:
    """A mixin for test cases that share no state and have no class tear-down. List it before TestCase."""

    AT_ONCE = 2  # the most cases that run at the same time

    def run(self, result: unittest.TestResult) -> None:
        _report_until(lambda: len(_running) < self.AT_ONCE)
        self._run = _Run(result)
        _running.append(self._run)
        unittest.addModuleCleanup(_report_until, lambda: not _running)
        threading.Thread(target=self._run.execute, args=(super().run,)).start()
        _report_until(lambda: self._run.waits or self._run.done)

    def let_next_case_begin(self) -> None:
        """Call it where the rest of the case mostly waits and has no tight deadline."""
        with _changed:
            self._run.waits = True
            _changed.notify_all()
