"""The console behind nginx, which ends TLS, serves it below a path, and sends each request to any node."""

import shutil
import socket
import subprocess

import browser
from lib import harness
from lib import inspection

PREFIXES = ["/tools/holdfast", "/ui"]
# The Host header names the node, so it differs from the browser's address and from one request to the next.
CONFIGURATION = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    split_clients $request_id $node {{ 33% {nodes[0]}; 33% {nodes[1]}; * {nodes[2]}; }}
    server {{
        listen 127.0.0.1:{port} ssl http2;
        ssl_certificate cert.pem;
        ssl_certificate_key key.pem;
        location ~ ^(?:{prefixes})(?<rest>/.*) {{ proxy_pass http://$node$rest$is_args$args; }}
    }}
}}
"""


class BehindAProxy(browser.TestCase, inspection.TestCase):
    def start_proxy(self, nodes):
        """Returns the URL of the proxy."""
        if shutil.which("nginx") is None:
            self.skipTest("there is no nginx")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", self.path("key.pem"), "-out", self.path("cert.pem"), "-subj", "/CN=proxy"],
                       check=True, capture_output=True)
        port = harness.free_port()
        configuration = self.write("nginx.conf", CONFIGURATION.format(
            port=port, nodes=[node.address for node in nodes], prefixes="|".join(PREFIXES)))
        nginx = subprocess.Popen(["nginx", "-p", self.folder, "-e", "stderr", "-c", configuration],
                                 stdin=subprocess.DEVNULL)
        self.addCleanup(nginx.wait)
        self.addCleanup(nginx.terminate)

        def listens():
            self.assertIsNone(nginx.poll(), "nginx has ended")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        harness.wait_until(listens, "nginx listens")
        return f"https://127.0.0.1:{port}"

    def test_below_a_path_with_a_load_balancer(self):
        etcd = self.etcd()
        identities = browser.write_identities(self.path("holdfast.toml"))
        nodes = [self.node(f"n{number}", etcd, "--config", identities) for number in range(3)]
        for node in nodes:
            inspection.Client(self, node, "root").wait_no_alarms()
        self.browse("proxy", {"url": self.start_proxy(nodes), "selfSigned": True, "prefixes": PREFIXES,
                              "direct": browser.url_of(nodes[0]), "tokens": browser.TOKENS})


if __name__ == "__main__":
    harness.main()
