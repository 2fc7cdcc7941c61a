"""Runs `holdfast-dynamodb` for end-to-end tests, and provides an environment that confines its clients to it."""

import http.client
import json
import os
import tempfile

from lib import harness

REGION = "eu-west-1"
ACCOUNT = "000000000000"


def program():
    return os.path.join(os.path.dirname(harness.BINARY), "holdfast-dynamodb")


def client_environment(folder):
    """Returns the environment for SDKs and the AWS CLI: made-up keys, a region, and no other source of credentials."""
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


def headers_of(operation):
    """Returns the headers of a request to a store without access keys, which does not check the signature."""
    return {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "DynamoDB_20120810." + operation,
            "X-Amz-Date": "20270101T000000Z",
            "Authorization": f"AWS4-HMAC-SHA256 Credential=any/20270101/{REGION}/dynamodb/aws4_request, "
                             "SignedHeaders=host, Signature=0"}


class Server(harness.Daemon):
    """A server process. It is ready when the constructor returns, and keeps its port across restarts."""

    def __init__(self, *words):
        self.words = words
        self.port = harness.free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.log_file = tempfile.NamedTemporaryFile(prefix="holdfast-dynamodb-")  # removed with this object
        super().__init__(self.log_file.name)
        self.start()

    def start(self):
        self.launch([program(), *self.words, "--listen", f"127.0.0.1:{self.port}"], "listening on " + self.url)

    def admin_response(self, method, path, body=None, secret=None):
        """Calls the admin API and returns the status and the decoded response."""
        headers = {"Content-Type": "application/json"} if body else {}
        if secret:
            headers["Authorization"] = "Bearer " + secret
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.DEADLINE)
        try:
            connection.request(method, "/admin/" + path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            text = response.read()
        finally:
            connection.close()
        return response.status, json.loads(text) if text else None

    def admin(self, method, path, body=None):
        """Calls the admin API and returns the decoded response, which must be a success."""
        status, response = self.admin_response(method, path, body)
        if status >= 300:
            raise AssertionError(f"{method} {path}: {status} {response}")
        return response
