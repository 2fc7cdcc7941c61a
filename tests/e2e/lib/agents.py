"""Runs `holdfast agent --sessions` on its own socket, for tests and for bench/agent_figures.py."""

import http.client
import json
import os
import socket
from typing import Any

from lib import harness
from lib.resp import Resp


class Http(http.client.HTTPConnection):
    """An HTTP connection over the socket of an agent."""

    def __init__(self, path: str) -> None:
        super().__init__("agent", timeout=harness.DEADLINE)
        self.path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(harness.DEADLINE)
        self.sock.connect(self.path)

    def get(self, target: str) -> tuple[int, str]:
        self.request("GET", target)
        response = self.getresponse()
        return response.status, response.read().decode()

    def post(self, target: str, body: Any, **headers: str) -> dict[str, Any]:
        self.request("POST", target, json.dumps(body), {
            "Content-Type": "application/json", **{name.replace("_", "-"): value for name, value in headers.items()}})
        return dict(json.loads(self.getresponse().read()))


class Agent(harness.Daemon):
    """An agent process. It is ready when the constructor returns."""

    def __init__(self, path: str, service: str, *words: str) -> None:
        self.path = path
        self.address = "unix:" + path
        super().__init__(path + ".log")
        self.words = ["agent", "--sessions", "--socket", path, "--endpoints", service, *words]
        self.start()

    def start(self) -> None:
        self.launch([harness.BINARY, *self.words], "agent is ready")

    def run(self, *words: str) -> harness.Answer:
        return harness.run(*words, env={"HOLDFAST_ENDPOINTS": self.address})

    def json(self, *words: str, code: int = 0) -> dict[str, Any]:
        answer = self.run(*harness.with_options(words, "-o", "json"))
        if answer.code != code:
            raise AssertionError(f"{words}: exit {answer.code}, expected {code}\n{answer}\n{self.logged()}")
        return dict(answer.json)

    def scrape(self) -> str:
        connection = Http(self.path)
        try:
            return connection.get("/metrics")[1]
        finally:
            connection.close()

    def metric(self, sample: str) -> float:
        """Returns the value of `sample`, which is a metric name with its labels, spelled as in the scrape."""
        return next(float(line.split()[-1]) for line in self.scrape().splitlines() if line.startswith(sample + " "))


class TestCase(harness.TestCase):
    def agent(self, service: str, *words: str, name: str = "agent") -> Agent:
        agent = Agent(self.path(name + ".sock"), service, *words)
        self.addCleanup(agent.kill)
        return agent

    def resp(self, agent: Agent, version: int = 2) -> Resp:
        connection = Resp(agent.address, version)
        self.addCleanup(connection.close)
        return connection

    def behind(self, agent: Agent, *words: str) -> harness.Background:
        call = harness.Background(list(words), env={"HOLDFAST_ENDPOINTS": agent.address})
        self.addCleanup(call.close)
        return call

    def write(self, name: str, text: str) -> str:
        """Replaces the file atomically and returns its path."""
        with open(self.path(name + ".new"), "w", encoding="utf-8") as file:
            file.write(text)
        os.replace(self.path(name + ".new"), self.path(name))
        return self.path(name)
