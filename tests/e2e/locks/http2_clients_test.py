"""Tests real clients with their default settings at the main address, directly and behind four proxies."""

import json
import os
import shutil
import socket
import subprocess

from lib import harness, http2, kubernetes, node
from lib.rpc_classes import grpc
from locks import security_test
from locks.grpc_protocol_test import ACQUIRE, DESCRIBE, JOB, V1, WAITER, WATCH, padded

# These two post each further argument to the URL, and print the version and the status.
GO = """package main
import ("fmt"; "net/http"; "os"; "strings")
func main() {
    for _, body := range os.Args[2:] {
        response, err := http.Post(os.Args[1], "application/json", strings.NewReader(body))
        if err != nil { panic(err) }
        response.Body.Close()
        fmt.Println(response.ProtoMajor, response.StatusCode)
    }
}
"""
JAVA = """import java.net.http.*;
class Post {
    public static void main(String[] words) throws Exception {
        var client = HttpClient.newHttpClient();
        for (int i = 1; i < words.length; i++) {
            var request = HttpRequest.newBuilder(java.net.URI.create(words[0]))
                .header("Content-Type", "application/json").POST(HttpRequest.BodyPublishers.ofString(words[i]));
            var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
            System.out.println(response.version().name().charAt(5) + " " + response.statusCode());
        }
    }
}
"""
NODE = """const grpc = require("@grpc/grpc-js");
const [, root, address] = process.argv;
const files = require("@grpc/proto-loader").loadSync("holdfast/v1/locks.proto", {includeDirs: [root]});
// grpc-js would pass the IP address as the TLS server name, which Node refuses. "tls" is the certificate's name.
const locks = new (grpc.loadPackageDefinition(files).holdfast.v1.Locks)(
    address, grpc.credentials.createSsl(), {"grpc.ssl_target_name_override": "tls"});
const code = (method, request, options = {}) =>
    new Promise(resolve => locks[method](request, options, error => resolve(error?.code ?? 0)));
(async () => {
    const many = new Set();
    for (let i = 0; i < 1500; i++) many.add(await code("describe", {}));
    console.log(await code("acquire", {resource: "job"}), ...many,
                await code("acquire", {resource: "job", wait: {seconds: 60}}, {deadline: Date.now() + 200}));
})();
"""
ALLOW = '{"pool": "api"}'


def tool(name):
    return os.path.join(kubernetes.install("install_conda_tools.sh", "grpc-tools"), "bin", name)


class Case(security_test.WithCertificates):
    def setUp(self):
        super().setUp()
        self.ca, self.key = self.certificate("tls")
        self.env = {"PATH": os.environ["PATH"] + ":/usr/sbin", "HOME": self.folder, "SSL_CERT_FILE": self.ca,
                    "NODE_EXTRA_CA_CERTS": self.ca, "CGO_ENABLED": "0"}
        self.holdfast = self.server(*self.tls())
        self.address = self.holdfast.address
        self.admin("quota", "create", "api", "--mode", "central", "--rate", "1/h")

    def admin(self, *words):
        return self.holdfast.json(*words, "--ca", self.ca)

    def output(self, *words, cwd=None):
        done = subprocess.run(words, cwd=cwd or self.folder, env=self.env, capture_output=True, text=True, timeout=120,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def curl(self, body):
        return self.output("curl", "-sS", "--cacert", self.ca, "-o", os.devnull, "-w", "%{http_version} %{http_code}",
                           "--json", body, f"https://{self.address}/v1/allow")

    def check_python(self):
        credentials = grpc.ssl_channel_credentials(self.read("tls.pem").encode())
        channel = self.enterContext(grpc.secure_channel(self.address, credentials, [("grpc.enable_http_proxy", 0)]))
        self.admin("namespace", "set", "default", "--detach-grace", "100ms")
        events = channel.unary_stream(WATCH)(b"", timeout=harness.DEADLINE)
        next(events)
        granted = channel.unary_unary(ACQUIRE)(JOB, timeout=harness.DEADLINE)
        self.assertTrue(V1["AcquireResponse"].FromString(granted).HasField("granted"))
        self.assertIn(b"job", next(events))
        for compression in grpc.Compression:
            channel.unary_unary(DESCRIBE)(padded(900_000), compression=compression, timeout=harness.DEADLINE)
        failed = channel.unary_unary(DESCRIBE).future(b"", timeout=harness.DEADLINE)
        self.assertEqual(failed.code(), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertIn(b"holdfast.v1.Problem", dict(failed.trailing_metadata())["grpc-status-details-bin"])
        waiter = channel.unary_unary(ACQUIRE).future(WAITER.SerializeToString())
        harness.wait_until(lambda: self.admin("status")["waiters"] == 1, "a waiter")
        waiter.cancel()
        harness.wait_until(lambda: self.admin("status")["waiters"] == 0, "no waiter", 20)


class Direct(Case):
    def check_posts(self, *program):
        self.assertEqual(self.output(*program, f"https://{self.address}/v1/allow", ALLOW, " " * 100_000, ALLOW),
                         "2 200\n2 413\n2 429\n")
        plain = self.server(name="plain")
        self.assertEqual(self.output(*program, f"http://{plain.address}/v1/status", "{}"), "1 200\n")

    def test_curl(self):
        self.assertEqual([self.curl(body) for body in (ALLOW, " " * 100_000, ALLOW)], ["2 200", "2 413", "2 429"])

    def test_go(self):
        self.output("go", "build", self.write("post.go", GO))
        self.check_posts("./post")

    def test_java(self):
        self.output("keytool", "-importcert", "-noprompt", "-file", self.ca, "-keystore", "trust", "-storepass",
                    "secret")
        self.check_posts("java", "-Djavax.net.ssl.trustStore=trust", "-Djavax.net.ssl.trustStorePassword=secret",
                         self.write("Post.java", JAVA))

    def test_grpc_for_python(self):
        self.check_python()

    def test_grpc_for_node(self):
        """Node closes a connection after 1,000 resets, so an early error must not cause one."""
        folder = node.install(os.path.join(os.path.dirname(__file__), "grpc_js"))
        self.assertEqual(self.output("node", "-e", NODE, os.path.join(harness.REPOSITORY, "proto"), self.address,
                                     cwd=folder), "0 3 4\n")

    def test_grpcurl_which_uses_grpc_for_go(self):
        self.assertIn("rpc Acquire", self.output(tool("grpcurl"), self.address, "describe"))
        self.assertIn("granted", json.loads(self.output(tool("grpcurl"), "-d", '{"resource": "job"}', self.address,
                                                        "holdfast.v1.Locks/Acquire")))
        self.assertEqual(json.loads(self.output(tool("grpcurl"), self.address, "grpc.health.v1.Health/Check")),
                         {"status": "SERVING"})


class Proxies(Case):
    """Each proxy ends TLS, and forwards all requests over HTTP/2 to one backend."""

    def setUp(self):
        super().setUp()
        self.port = harness.free_port()
        self.address = f"127.0.0.1:{self.port}"

    def check(self, program, *words):
        proxy = harness.Daemon(self.path("proxy.log"))
        proxy.launch([shutil.which(program, path=self.env["PATH"]), *words], None, self.env)
        self.addCleanup(proxy.kill)

        def serves():
            try:
                socket.create_connection(("127.0.0.1", self.port)).close()
                return http2.Connection(self, self.address, self.ca).request("/readyz").status == 200
            except OSError:
                return False
        harness.wait_until(serves, proxy.logged)
        self.assertEqual([self.curl(ALLOW), self.curl(ALLOW)], ["2 200", "2 429"])
        client = http2.Connection(self, self.address, self.ca)
        events = client.begin("/v1/locks/watch")
        client.until(lambda: events.body)
        self.check_python()
        self.assertTrue(client.until(lambda: b"job" in events.body))
        self.output(harness.BINARY, "lock", "other", "--ca", self.ca, "--endpoints", self.address, "--", "true")
        self.assertIn("holdfast.v1.Locks", self.output(tool("grpcurl"), self.address, "list"))

    def test_haproxy(self):
        both = self.write("both.pem", self.read("tls.pem") + self.read("tls.key"))
        self.check("haproxy", "-db", "-f", self.write("haproxy.cfg", f"""
            listen all
                mode http
                option abortonclose
                timeout connect 60s
                timeout client 60s
                timeout server 60s
                bind {self.address} ssl crt {both} alpn h2,http/1.1
                server holdfast {self.holdfast.address} ssl verify required ca-file {self.ca} alpn h2,http/1.1\n"""))

    def test_nginx(self):
        folders = "".join(f"{kind}_temp_path {self.folder};"
                          for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        self.check("nginx", "-e", "stderr", "-c", self.write("nginx.conf", f"""
            daemon off; master_process off; pid {self.folder}/nginx.pid; events {{}}
            http {{
                access_log off; {folders}
                server {{
                    listen {self.address} ssl http2; ssl_certificate {self.ca}; ssl_certificate_key {self.key};
                    location / {{ grpc_pass grpcs://{self.holdfast.address}; }}
                }}
            }}"""))

    def test_caddy(self):
        self.check("caddy", "run", "--config", self.write("Caddyfile", f"""{{
                admin off
                auto_https off
            }}
            :{self.port} {{
                bind 127.0.0.1
                tls {self.ca} {self.key}
                reverse_proxy https://{self.holdfast.address}
            }}"""))

    def test_traefik(self):
        routes = self.write("routes.yaml", json.dumps({
            "http": {"routers": {"all": {"rule": "PathPrefix(`/`)", "service": "holdfast", "tls": {}}},
                     "services": {"holdfast": {"loadBalancer": {"servers": [
                         {"url": "https://" + self.holdfast.address}]}}}},
            "tls": {"stores": {"default": {"defaultCertificate": {"certFile": self.ca, "keyFile": self.key}}}}}))
        self.check(tool("traefik"), "--global.checkNewVersion=false", f"--entryPoints.all.address={self.address}",
                   f"--providers.file.filename={routes}")


if __name__ == "__main__":
    harness.main()
