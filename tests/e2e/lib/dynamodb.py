"""`holdfast-dynamodb` for end-to-end tests, and surroundings in which its clients look nowhere else."""

import http.client
import json
import os
import subprocess
import threading

from lib import harness

REGION = "eu-west-1"
ACCOUNT = "000000000000"


def program():
    return os.path.join(os.path.dirname(harness.BINARY), "holdfast-dynamodb")


def surroundings(folder):
    """What SDKs and the AWS command line read: made-up keys, a region, and no other place to ask."""
    return {
        "HOME": folder,
        "AWS_CONFIG_FILE": os.path.join(folder, "config"),
        "AWS_SHARED_CREDENTIALS_FILE": os.path.join(folder, "credentials"),
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ACCESS_KEY_ID": "any",
        "AWS_SECRET_ACCESS_KEY": "any",
        "AWS_DEFAULT_REGION": REGION,
        "AWS_REGION": REGION,
        "AWS_PAGER": "",
        "NO_PROXY": "127.0.0.1",
    }


class Server:
    """Ready when the constructor returns. It keeps its port when it is started again."""

    def __init__(self, *words):
        self.words = words
        self.port = harness.free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.process = None
        self.start()

    def start(self):
        # pylint: disable=consider-using-with
        self.process = subprocess.Popen(
            [program(), *self.words, "--listen", f"127.0.0.1:{self.port}"], text=True,
            env=harness.clean_environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        with harness.undone_if_it_fails(self.kill):
            guard = threading.Timer(harness.DEADLINE, self.process.kill)
            guard.start()
            line = self.process.stdout.readline()
            guard.cancel()
            if self.url not in line:
                raise AssertionError(f"it is not ready: {line!r}")

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def admin(self, method, path, body=None):
        """The answer of the admin API."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.DEADLINE)
        try:
            connection.request(method, "/admin/" + path, json.dumps(body) if body else None,
                               {"Content-Type": "application/json"} if body else {})
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        if response.status >= 300:
            raise AssertionError(f"{method} {path}: {response.status} {text}")
        return json.loads(text) if text else None
