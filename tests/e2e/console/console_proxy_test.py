"""The console behind nginx, which ends TLS, serves it below a path, and sends each request to any node. The
manual's own set-up runs too."""

import http.client
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import textwrap

import browser
from lib import harness
from lib import inspection

PREFIXES = ["/tools/holdfast", "/ui"]
GUIDE = pathlib.Path(harness.REPOSITORY, "docs/operating/console.md")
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
    {variables}
    server {{
        listen 127.0.0.1:{port} ssl http2;
        ssl_certificate cert.pem;
        ssl_certificate_key key.pem;
        {location}
    }}
}}
"""
# The Host header names the node, so it differs from the browser's address and from one request to the next.
ANY_NODE = "split_clients $request_id $node {{ 33% {}; 33% {}; * {}; }}"
BELOW_PREFIXES = "location ~ ^(?:" + "|".join(PREFIXES) + ")(?<rest>/.*) { proxy_pass http://$node$rest$is_args$args; }"


def block_of_guide(language):
    return textwrap.dedent(re.search(rf"```{language}\n(.*?)```", GUIDE.read_text("utf-8"), re.S)[1])


class BehindAProxy(browser.TestCase, inspection.TestCase):
    def start_proxy(self, location, variables=""):
        """Returns the URL of the proxy."""
        if shutil.which("nginx") is None:
            self.skipTest("there is no nginx")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-keyout", self.path("key.pem"), "-out", self.path("cert.pem"), "-subj", "/CN=proxy"],
                       check=True, capture_output=True)
        port = harness.free_port()
        configuration = self.write("nginx.conf", CONFIGURATION.format(
            port=port, location=location, variables=variables))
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
        url = self.start_proxy(BELOW_PREFIXES, ANY_NODE.format(*(node.address for node in nodes)))
        self.browse("proxy", {"url": url, "selfSigned": True, "prefixes": PREFIXES,
                              "direct": browser.url_of(nodes[0]), "tokens": browser.TOKENS})

    def proxy_of_guide(self, server):
        """Returns a function that gets a path through the guide's proxy, and returns the status."""
        url = self.start_proxy(block_of_guide("nginx").replace("127.0.0.1:7420", server.address))
        context = ssl.create_default_context(cafile=self.path("cert.pem"))
        context.check_hostname = False

        def get(path, **headers):
            connection = http.client.HTTPSConnection(url.removeprefix("https://"), context=context,
                                                     timeout=harness.DEADLINE)
            self.addCleanup(connection.close)
            connection.request("GET", "/holdfast" + path, headers={"Host": "console.example", **headers})
            return connection.getresponse().status
        return get

    def test_a_visitor_of_the_guides_set_up_must_log_in(self):
        token = browser.TOKENS["root"]
        identity = block_of_guide("toml").replace("/etc/holdfast/admin.token", self.write("admin.token", token))
        get = self.proxy_of_guide(self.server("--config", self.write("holdfast.toml", identity)))
        self.assertEqual([get(path) for path in ("/ui", "/v1/status", "/v1/backup")], [200, 401, 401])
        self.assertEqual(get("/v1/backup", Authorization="Bearer " + token), 200)

    def test_a_visitor_is_no_administrator_even_without_the_guides_identity(self):
        """nginx runs as the server's account here."""
        self.assertEqual(self.proxy_of_guide(self.server())("/v1/backup"), 403)


if __name__ == "__main__":
    harness.main()
