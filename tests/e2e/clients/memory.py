"""The deployment `memory`: the in-memory service of a library's testing package, which runs inside the driver."""

import datetime

from clients import rivals

# These steps and commands need a server, or a service that runs while the driver does not.
UNSUPPORTED_STEPS = {"cli", "count", "mark", "driver", "clock"}
UNSUPPORTED_COMMANDS = {"pause", "block"}
DAY_SECONDS = 86400
FIRST_DATE = datetime.datetime(2030, 1, 1, tzinfo=datetime.timezone.utc)  # Of every in-memory service.


class InMemory:
    """Offers what the steps need of a deployments.Deployment, through commands of the driver."""

    env = {"CONFORMANCE_MEMORY": "1"}
    prefix = ()
    # A loss and the next grant are microseconds apart, and different threads of one process print them.
    has_ordered_output = False

    def __init__(self):
        self.driver = None
        self.date = FIRST_DATE

    @classmethod
    def supports(cls, scenario):
        def is_supported(step):
            kind, value = next(iter(step.items()))
            if kind == "fault":
                return hasattr(cls, "fault_" + value)
            if kind in ("call", "start"):
                return value not in UNSUPPORTED_COMMANDS
            return kind not in UNSUPPORTED_STEPS
        deployment = scenario.get("deployment", "server")
        return deployment in ("memory", "server", "dated") and all(map(is_supported, scenario["steps"]))

    def attach(self, driver):
        self.driver = driver
        return rivals.InDriver(driver)

    def _control(self, action, **fields):
        self.driver.result(self.driver.send({"op": "service", "action": action, **fields}))

    def _ask_for(self, name):
        return self.driver.send({"op": "describe", "client": "rival", "name": name})

    def describe(self, name):
        return self.driver.result(self._ask_for(name))

    def locks_in_use(self, names):
        states = {name: self.driver.response(self._ask_for(name)) for name in names}
        # Some scenarios use an invalid name on purpose.
        return {name: state for name, state in states.items()
                if state.get("error", "INVALID_ARGUMENT") != "INVALID_ARGUMENT"
                or state.get("held") or state.get("queue_length")}

    def create_pool(self, name, per_day, burst):
        self._control("set_pool", name=name, rate=per_day, per=DAY_SECONDS, burst=burst)

    def advance(self, seconds):
        self._control("advance", seconds=seconds)
        self.date += datetime.timedelta(seconds=seconds)

    def fault_set_clock(self, to: datetime.datetime) -> None:
        self.advance((to - self.date).total_seconds())

    def fault_break_lock(self, name):
        self._control("lose", name=name)

    def fault_set_available(self, available):
        self._control("set_available", available=available)
