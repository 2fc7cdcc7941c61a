"""Tests where `holdfast-orders` finds its keys, region and endpoint. Each run names mocks on loopback for the store,
STS and metadata, so that no default address is contacted even if the program is wrong."""

import datetime
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import unittest.mock
import urllib.parse

import botocore.session

from lib import dynamodb_model
from lib import harness
from lib import orders
from lib.dynamodb import REGION

SECRET = "hush"  # in every secret and token
ROLES = "/latest/meta-data/iam/security-credentials/"
INSTANCE = ("--credentials", "instance")
NO_CONTAINER = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": None}  # which has no default
UNAVAILABLE = 69
NO_REGION = {"AWS_REGION": None, "AWS_DEFAULT_REGION": None}


def secret_of(key):
    return f"{SECRET}/{key}+%41="


def token_of(key):
    return f"{SECRET}/token+{key}=="


def temporary(key):
    return key, token_of(key), REGION


def keys(key):
    return f"aws_access_key_id = {key}\naws_secret_access_key = {secret_of(key)}\n"


def variables(key, **more):
    return {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret_of(key)} | more


def after(seconds):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)).isoformat()


def document(key, token_name="SessionToken", ttl=3600):
    return json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": secret_of(key),
                       token_name: token_of(key), "Expiration": after(ttl)})


class MetadataHandler(dynamodb_model.Handler):
    def do_PUT(self):
        self.answer("x-aws-ec2-metadata-token-ttl-seconds" in self.headers, {"/latest/api/token": token_of("session")})

    def do_GET(self):
        given = document(self.server.key, "Token", self.server.ttl)
        if self.path == "/container":
            self.answer(self.headers["Authorization"] == self.server.authorization, {self.path: given})
        else:
            self.answer(self.headers["x-aws-ec2-metadata-token"] == token_of("session"),
                        {ROLES: "shop\n", ROLES + "shop": given})

    def answer(self, allowed, pages):
        self.server.requests.append(f"{self.command} {self.path}")
        status = self.server.failures.pop(0) if self.server.failures else self.server.status
        self.reply(status if allowed else 401, pages[self.path].encode())


class Metadata(dynamodb_model.Listener):
    """A mock of the metadata services of a container and of an instance that requires IMDSv2."""

    def __init__(self):
        self.requests = []
        self.failures = []  # the statuses of the next responses
        self.key, self.ttl, self.status, self.authorization = "ROLE", 3600, 200, None
        super().__init__(MetadataHandler)


class StsHandler(dynamodb_model.Handler):
    def do_POST(self):
        sts = self.server
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        sts.requests.append(form | {name: self.headers[name] for name in ("Content-Type", "Authorization")})
        sts.responding.wait(harness.DEADLINE)
        token = form["WebIdentityToken"]
        key = {token_of(key): key for key in ("POD", "ROTATED")}.get(token)
        if sts.failures or not key:
            status, code = sts.failures.pop(0) if sts.failures else (400, "InvalidIdentityToken")
            self.reply(status, f"<ErrorResponse><Error><Code>{code}</Code><Message>Refused {token}</Message></Error>"
                               "</ErrorResponse>".encode())
            return
        self.reply(200, f"""<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
            <AssumeRoleWithWebIdentityResult><Credentials>
              <AccessKeyId>{key}</AccessKeyId><SecretAccessKey>{secret_of(key)}</SecretAccessKey>
              <SessionToken>{token_of(key)}</SessionToken><Expiration>{after(sts.ttl)}</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>""".encode())


class Sts(dynamodb_model.Listener):
    """A mock of STS that exchanges the token of POD or ROTATED for keys of the same name."""

    def __init__(self):
        self.requests = []
        self.failures = []  # the statuses and error codes of the next responses
        self.ttl = 3600
        self.responding = threading.Event()
        self.responding.set()
        super().__init__(StsHandler)


class Case(orders.TestCase):
    STORE = ()

    def setUp(self):
        super().setUp()
        self.proxy = dynamodb_model.checked_store(self, *self.STORE, secret_of=secret_of)
        self.metadata = Metadata()
        self.addCleanup(self.metadata.close)
        self.sts = Sts()
        self.addCleanup(self.sts.close)

    def environment(self, changes=None):
        return super().environment({
            "AWS_ACCESS_KEY_ID": None, "AWS_SECRET_ACCESS_KEY": None, "AWS_ENDPOINT_URL": self.proxy.url,
            "AWS_ENDPOINT_URL_STS": self.sts.url,
            "AWS_EC2_METADATA_DISABLED": None, "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.metadata.url,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": self.metadata.url + "/container"} | (changes or {}))

    def write(self, name, text):
        """Replaces the file atomically, because a service may be reading it."""
        pathlib.Path(self.path("new")).write_bytes(text.encode())
        os.renames(self.path("new"), self.path(name))
        return self.path(name)

    def process(self, output):
        return f"credential_process = cat '{self.write('the output', output)}'\n"

    def run_setup(self, words, env):
        self.proxy.exchanges.clear()
        done = subprocess.run([orders.program(), "setup", "--store", "dynamodb", "--store-timeout", "25s", *words],
                              env=self.environment(env), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=harness.DEADLINE, check=False)
        self.assertNotIn(SECRET, done.stdout)
        return done

    def signer(self, *words, env=None):
        """Runs `setup` and returns the key, token and region that it signed with. The proxy checks the secret."""
        done = self.run_setup(words, env)
        self.assertEqual(0, done.returncode, done.stdout)
        signer, = {exchange.signer for exchange in self.proxy.exchanges}
        return signer

    def assert_refused(self, text, *words, env=None, code=77, requests=0):
        done = self.run_setup(words, env)
        self.assertEqual((code, requests), (done.returncode, len(self.proxy.exchanges)), done.stdout)
        self.assertIn(text, done.stdout)

    def serve(self, *words, env=None):
        return self.service("serve", "--store", "dynamodb", "--log-level", "debug", "--poll-interval", "10m", *words,
                            env=env)

    def await_signer(self, service, signer):
        harness.wait_until(lambda: service.get("/v1/items").status == 200 and self.proxy.exchanges[-1].signer == signer,
                           service.logged)


class Environment(Case):
    def test_keys_with_and_without_a_session(self):
        self.assertEqual(("A", None, REGION), self.signer(env=variables("A", AWS_SESSION_TOKEN="")))
        self.assertEqual(temporary("A"), self.signer(
            env=variables("A", AWS_SESSION_TOKEN=token_of("A"), AWS_CREDENTIAL_EXPIRATION=after(3600))))

    def test_an_expiration_without_a_zone_is_in_utc(self):
        env = variables("A", AWS_CREDENTIAL_EXPIRATION=after(3600).removesuffix("+00:00"), TZ="JST-9")
        self.assertEqual("A", self.signer(env=env)[0])

    def test_a_long_session_token(self):
        token = token_of("x" * 4000)
        self.assertEqual(token, self.signer(env=variables("A", AWS_SESSION_TOKEN=token))[1])

    def test_invalid_keys_are_not_skipped(self):
        self.write("credentials", "[default]\n" + keys("FILE"))
        self.assert_refused("lacks the secret", env={"AWS_ACCESS_KEY_ID": "A"})
        self.assert_refused("expired", env=variables("A", AWS_CREDENTIAL_EXPIRATION=after(-60)))
        self.assert_refused("not a time", env=variables("A", AWS_CREDENTIAL_EXPIRATION="tomorrow"))

    def test_precedence_of_keys(self):
        self.write("credentials", "".join(f"[{name}]\n{keys(name)}" for name in ("default", "named", "flag")))
        named = {"AWS_PROFILE": "named"}
        self.assertEqual("default", self.signer()[0])
        self.assertEqual("named", self.signer(env=named)[0])
        named |= variables("A", AWS_SESSION_TOKEN=token_of("A"))
        self.assertEqual(temporary("A"), self.signer(env=named))
        self.assertEqual(("flag", None, REGION), self.signer("--profile", "flag", env=named))

    def test_precedence_of_regions(self):
        env = variables("A") | NO_REGION
        self.assert_refused("--region", env=env, code=64)
        self.write("config", "[default]\nregion = sa-east-1\n")
        self.assertEqual("sa-east-1", self.signer(env=env)[2])
        for name, region in (("AWS_DEFAULT_REGION", "us-east-2"), ("AWS_REGION", "ap-southeast-2")):
            env[name] = region
            self.assertEqual(region, self.signer(env=env)[2])
        self.assertEqual("eu-north-1", self.signer("--region", "eu-north-1", env=env)[2])

    def test_precedence_of_endpoints(self):
        other = dynamodb_model.checked_store(self, secret_of=secret_of)
        self.write("config", f"[default]\n{keys('A')}endpoint_url = {other.url}\n")
        self.signer()
        self.signer(env={"AWS_ENDPOINT_URL": other.url, "AWS_ENDPOINT_URL_DYNAMODB": self.proxy.url})
        self.signer("--endpoint", self.proxy.url + "/", env={"AWS_ENDPOINT_URL_DYNAMODB": other.url})
        self.assertEqual([], other.exchanges)


class Profiles(Case):
    def assert_as_botocore(self, key, credentials, config="", profile="default"):
        with self.subTest(credentials=credentials, config=config):
            self.write("credentials", credentials)
            self.write("config", config)
            env = self.environment(variables("UNUSED", AWS_EC2_METADATA_DISABLED="true"))
            with unittest.mock.patch.dict(os.environ, env, clear=True):
                session = botocore.session.Session(profile=profile)
                found = session.get_credentials().get_frozen_credentials()
                region = session.get_scoped_config().get("region")
            self.assertEqual((key, secret_of(key)), (found.access_key, found.secret_key))
            self.assertEqual((key, found.token or None, region or REGION),
                             self.signer("--profile", profile, env=NO_REGION if region else {}))

    def test_ways_to_write_them(self):
        plain = f"[default]\n{keys('A')}aws_session_token = {token_of('A')}\n"
        for text in (plain, plain.rstrip(), plain.replace("\n", " \r\n"), plain.replace(" = ", "="),
                     plain.replace(" = ", ":\t"), plain.replace("\n", "\n  "), plain.replace("aws_", "AWS_"),
                     plain.replace("session", "security"), plain.replace("]", "] # mine"),
                     f"# one\n[other]\n{keys('B')}\n{plain}; aws_access_key_id = C\n"):
            self.assert_as_botocore("A", text)
        self.assert_as_botocore("A", "", "[default]\nregion = sa-east-1\ns3 =\n  region = us-east-2\n" + keys("A"))

    def test_headings(self):
        self.assert_as_botocore("A", "", "[profile default]\n" + keys("A"))
        self.assert_as_botocore("A", "", f"[profile shop]\n{keys('A')}[shop]\n{keys('B')}", "shop")
        self.assert_as_botocore("A", "[my shop]\n" + keys("A"), '[profile "my shop"]\nregion = sa-east-1', "my shop")

    def test_heading_that_aws_configure_writes_for_a_name_with_a_blank(self):
        self.assert_as_botocore("A", "[my shop]\n" + keys("A"), "[profile 'my shop']\nregion = sa-east-1", "my shop")

    def test_precedence_within_a_profile(self):
        config = f"[default]\nregion = sa-east-1\n{keys('CONFIG')}aws_session_token = {token_of('CONFIG')}\n"
        self.assert_as_botocore("CONFIG", "", config)
        config += self.process(document("PROCESS"))
        self.assert_as_botocore("PROCESS", "", config)
        self.assert_as_botocore("FILE", "[default]\nregion = us-east-2\n" + keys("FILE"), config)

    def test_files_below_home(self):
        self.write(".aws/credentials", "[default]\n" + keys("A"))
        self.write(".aws/config", "[default]\nregion = sa-east-1\n")
        self.assertEqual(("A", None, "sa-east-1"),
                         self.signer(env=NO_REGION | {"AWS_CONFIG_FILE": None, "AWS_SHARED_CREDENTIALS_FILE": None}))

    def test_refusals_name_the_cause_and_no_secret(self):
        self.assert_refused("[profile shop]", "--profile", "shop", code=64)
        for text, cause, code in ((SECRET, "config:2", 64), ("aws_access_key_id = A", "lacks the secret", 77),
                                  (keys("A") + "role_arn = a-role", "export-credentials", 77),
                                  (keys("A") + "sso_session = work", "export-credentials", 77),
                                  (f"credential_process = false {SECRET}", "the command failed", 77)):
            with self.subTest(text):
                self.write("config", "[default]\n" + text)
                self.assert_refused(cause, code=code)

    def test_a_refresh_keeps_to_its_source(self):
        self.write("config", "[default]\n" + self.process(document("PROCESS")))
        self.signer()
        self.process(document("PROCESS", ttl=4))
        service = self.serve()
        self.write("config", "[default]\n" + keys("OTHER"))
        harness.wait_until(lambda: "the source has changed" in service.get("/v1/items").text, service.logged)
        self.assertEqual({"PROCESS"}, {exchange.signer[0] for exchange in self.proxy.exchanges})

    def test_process_that_never_stops_printing(self):
        self.write("config", "[default]\ncredential_process = yes\n")
        self.assert_refused("prints more than")

    def test_invalid_output_of_a_process(self):
        for output, cause in ((document("A")[:-1], "did not return a JSON object"),
                              (document("A", ttl=-60), "expired"), (document(""), "lacks the access key id")):
            with self.subTest(cause):
                self.write("config", "[default]\n" + self.process(output))
                self.assert_refused(cause)


class Machines(Case):
    def test_never_contacted_without_the_flag(self):
        for env in ({}, NO_CONTAINER):
            self.assert_refused("--credentials instance", env=env)
            self.assertEqual("A", self.signer(env=env | variables("A"))[0])
        self.assertEqual([], self.metadata.requests)

    def test_container(self):
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env=variables("A")))
        self.assertEqual(["GET /container"], self.metadata.requests)

    def test_container_that_wants_a_token(self):
        token = self.metadata.authorization = token_of("pod")
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env={"AWS_CONTAINER_AUTHORIZATION_TOKEN": token}))
        env = {"AWS_CONTAINER_AUTHORIZATION_TOKEN": token_of("old")}
        self.assert_refused("the container: HTTP 401", *INSTANCE, env=env)
        self.assertEqual(["GET /container"] * 4, self.metadata.requests)
        for text in (token, token + "\n"):
            env["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = self.write("token", text)
            self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env=env))

    def test_instance(self):
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env=NO_CONTAINER))
        self.assertEqual(["PUT /latest/api/token", f"GET {ROLES}", f"GET {ROLES}shop"], self.metadata.requests)

    def test_transient_failures_are_retried(self):
        self.metadata.failures = [429, 503]
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE))
        self.assertEqual(["GET /container"] * 3, self.metadata.requests)
        self.metadata.failures = [429]
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env=NO_CONTAINER))

    def test_only_an_instance_may_return_expired_keys(self):
        self.metadata.ttl = -60
        self.assert_refused("from the container expired", *INSTANCE, code=UNAVAILABLE)
        self.assertEqual(temporary("ROLE"), self.signer(*INSTANCE, env=NO_CONTAINER))

    def test_no_fall_back_to_version_1(self):
        self.metadata.status = 403
        self.assert_refused("the instance: HTTP 403", *INSTANCE, env=NO_CONTAINER)
        self.assertEqual(["PUT /latest/api/token"], self.metadata.requests)

    def test_instance_metadata_that_is_disabled(self):
        self.assert_refused("AWS_EC2_METADATA_DISABLED is set", *INSTANCE,
                            env=NO_CONTAINER | {"AWS_EC2_METADATA_DISABLED": "true"})
        self.assertEqual([], self.metadata.requests)

    def test_renewal_expiry_and_return(self):
        self.signer(*INSTANCE)
        self.metadata.ttl = 3
        service = self.serve(*INSTANCE)
        self.metadata.key = "SECOND"
        self.await_signer(service, temporary("SECOND"))
        self.metadata.status = 500
        harness.wait_until(lambda: "HTTP 500" in service.logged(), service.logged)
        harness.wait_until(lambda: "expired" in service.get("/v1/items").text, service.logged)
        self.proxy.exchanges.clear()
        reply = service.post("/v1/items/rope/receipts", {"quantity": 1}, key="patient")
        self.assertEqual((504, []), (reply.status, self.proxy.exchanges), reply)
        self.metadata.key, self.metadata.ttl, self.metadata.status = "THIRD", 3600, 200
        self.await_signer(service, temporary("THIRD"))
        self.assertIn(service.post("/v1/items/rope/receipts", {"quantity": 1}, key="patient").status, (200, 201))
        self.assertNotIn(SECRET, reply.text + service.logged())


class WebIdentity(Case):
    ROLE = "arn:aws:iam::123456789012:role/shop/orders+eu"

    def setUp(self):
        super().setUp()
        self.pod = {"AWS_ROLE_ARN": self.ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": self.write("token", token_of("POD"))}

    def tearDown(self):
        self.assertEqual([], self.metadata.requests)
        super().tearDown()

    def test_the_request_is_that_of_botocore(self):
        self.assertEqual(temporary("POD"), self.signer(env=self.pod | {"AWS_ROLE_SESSION_NAME": "a=b@c"}))
        with unittest.mock.patch.dict(os.environ, self.environment(variables("UNUSED")), clear=True):
            client = botocore.session.Session().create_client("sts", endpoint_url=self.sts.url)
            found = client.assume_role_with_web_identity(RoleArn=self.ROLE, RoleSessionName="a=b@c",
                                                         WebIdentityToken=token_of("POD"))
            client.close()
        self.assertEqual(secret_of("POD"), found["Credentials"]["SecretAccessKey"])
        ours, theirs = self.sts.requests
        self.assertEqual(theirs, ours)

    def test_it_comes_before_the_profile_and_the_machine(self):
        self.write("credentials", "[default]\n" + keys("FILE"))
        for words in ((), INSTANCE, (*INSTANCE, "--profile", "default")):
            for env in (self.pod, self.pod | NO_CONTAINER):
                self.assertEqual(temporary("POD"), self.signer(*words, env=env))
        self.assertRegex(self.sts.requests[0]["RoleSessionName"], r"^holdfast-orders-\d+$")

    def test_keys_that_botocore_prefers(self):
        self.write("config", "[profile exported]\n" + self.process(document("PROCESS")))
        self.assertEqual("A", self.signer(env=self.pod | variables("A"))[0])
        self.assertEqual("PROCESS", self.signer("--profile", "exported", env=self.pod)[0])
        self.assertEqual([], self.sts.requests)

    def test_settings_of_a_profile(self):
        token = self.write("saved", "\ufeff" + token_of("ROTATED") + "\r\n")
        self.write("config", f"[profile shop]\nweb_identity_token_file = {token}\nrole_arn = own\n"
                             "role_session_name = till\n")
        self.assertEqual(("ROTATED", token_of("ROTATED"), "sa-east-1"),
                         self.signer("--profile", "shop", "--region", "sa-east-1", env=self.pod | NO_REGION))
        request, = self.sts.requests
        self.assertEqual(("own", "till"), (request["RoleArn"], request["RoleSessionName"]))

    def test_a_failure_names_its_cause_and_nothing_else_is_tried(self):
        self.write("credentials", "[default]\n" + keys("FILE"))
        for cause, token in (("No such file", self.path("missing")), ("is empty", self.write("empty", "\n")),
                             ("more than one line", self.write("two", f"{SECRET}\n{SECRET}")),
                             ("itself a token", "eyJ" + SECRET),
                             ("HTTP 400 InvalidIdentityToken: Refused [token]", self.write("wrong", SECRET))):
            for words in ((), INSTANCE):
                self.assert_refused(cause, *words, env=self.pod | {"AWS_WEB_IDENTITY_TOKEN_FILE": token})
        self.assert_refused("AWS_ROLE_ARN", *INSTANCE, env=self.pod | {"AWS_ROLE_ARN": None})
        self.assertEqual(2, len(self.sts.requests))

    def test_transient_failures_are_retried(self):
        self.sts.failures = [(400, "IDPCommunicationError"), (503, "ServiceUnavailable")]
        self.assertEqual(temporary("POD"), self.signer(env=self.pod))
        self.sts.failures = [(400, "Throttling")] * 2
        self.assert_refused("Throttling", *INSTANCE, env=self.pod | {"AWS_MAX_ATTEMPTS": "2"}, code=UNAVAILABLE)
        self.assertEqual(5, len(self.sts.requests))

    def test_rotation_expiry_and_return(self):
        self.signer(env=self.pod)
        self.sts.ttl = 3
        service = self.serve(*INSTANCE, env=self.pod)
        self.write("token", token_of("ROTATED"))
        self.await_signer(service, temporary("ROTATED"))
        self.write("token", token_of("revoked"))
        harness.wait_until(lambda: "InvalidIdentityToken" in service.get("/v1/items").text, service.logged)
        self.write("token", token_of("POD"))
        self.await_signer(service, temporary("POD"))
        self.assertEqual(1, service.logged().count("using AWS credentials from the web identity for the role "
                                                   + self.ROLE), service.logged())
        self.assertEqual(1, len({request["RoleSessionName"] for request in self.sts.requests[1:]}))
        self.assertNotIn(SECRET, service.logged())

    def test_a_silent_sts_does_not_prevent_a_shutdown(self):
        self.signer(env=self.pod)
        self.sts.ttl = 3
        service = self.serve(env=self.pod)
        self.sts.responding.clear()
        self.addCleanup(self.sts.responding.set)
        before = len(self.sts.requests)
        harness.wait_until(lambda: len(self.sts.requests) > before, service.logged)
        self.assertEqual(0, service.stop(), service.logged())


class RejectingHandler(dynamodb_model.Handler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        name, message = self.server.error
        self.reply(400, json.dumps({"__type": name, "message": message}).encode())


class Restarts(Case):
    """The systemd unit must restart the service after a failure that passes, and only then."""

    def unit_setting(self, name):
        unit = pathlib.Path(harness.REPOSITORY, "deploy/orders/holdfast-orders.service").read_text()
        return re.search(f"^{name}=(.*)", unit, re.M)[1].split()

    def launch(self, *words, env=None):
        process = subprocess.Popen(
            [orders.program(), "serve", "--store", "dynamodb", "--listen", f"127.0.0.1:{harness.free_port()}", *words],
            env=self.environment(env), stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def assert_restarted(self, expected, cause, *words, env=None):
        with self.subTest(cause):
            process = self.launch(*words, env=env)
            _, logged = process.communicate(timeout=harness.DEADLINE)
            self.assertIn(cause, logged)
            self.assertEqual(UNAVAILABLE if expected else 77, process.returncode, logged)
            self.assertEqual(expected, str(process.returncode) not in self.unit_setting("RestartPreventExitStatus"))

    def pod(self):
        return {"AWS_ROLE_ARN": WebIdentity.ROLE, "AWS_MAX_ATTEMPTS": "1",
                "AWS_WEB_IDENTITY_TOKEN_FILE": self.write("token", token_of("POD"))}

    def test_sts(self):
        for status, code, expected in ((503, "ServiceUnavailable", True), (400, "IDPCommunicationError", True),
                                       (400, "RequestTimeout", True), (403, "AccessDenied", False)):
            self.sts.failures = [(status, code)]
            self.assert_restarted(expected, code, env=self.pod())

    def test_metadata_services(self):
        self.metadata.status = 503
        self.assert_restarted(True, "the container: HTTP 503", *INSTANCE)
        self.assert_restarted(True, "the instance: HTTP 503", *INSTANCE, env=NO_CONTAINER)
        self.metadata.status = 404
        self.assert_restarted(False, "the instance: HTTP 404", *INSTANCE, env=NO_CONTAINER)

    def test_sources_that_are_not_up_yet(self):
        closed = f"http://127.0.0.1:{harness.free_port()}"
        self.assert_restarted(True, "STS at", env=self.pod() | {"AWS_ENDPOINT_URL_STS": closed})
        self.assert_restarted(True, "the instance", *INSTANCE,
                              env=NO_CONTAINER | {"AWS_EC2_METADATA_SERVICE_ENDPOINT": closed})

    def test_credential_process(self):
        for script, expected in (("false || exit 75", True), ("kill -KILL $$", True), ("exit 1", False)):
            self.write("config", f"[default]\ncredential_process = sh -c '{script}'\n")
            self.assert_restarted(expected, "the command failed")

    def test_rejections_by_dynamodb(self):
        store = dynamodb_model.Listener(RejectingHandler)
        self.addCleanup(store.close)
        for name, message, words, expected in (
                ("InvalidSignatureException", "Signature expired: the clock is behind", (), True),
                ("InvalidSignatureException", "Signature not yet current: the clock is ahead", (), True),
                ("ExpiredTokenException", "the keys of the instance", INSTANCE, True),
                ("ExpiredTokenException", "the keys of the environment", (), False),
                ("AccessDeniedException", "the role lacks a right", INSTANCE, False)):
            store.error = name, message
            self.assert_restarted(expected, message, "--endpoint", store.url, *words, env=variables("A") | NO_CONTAINER)

    def test_a_reload_while_it_starts(self):
        """systemd counts an end by SIGHUP as a success, unless the unit says otherwise."""
        self.sts.responding.clear()
        self.addCleanup(self.sts.responding.set)
        process = self.launch(env=self.pod())
        harness.wait_until(lambda: self.sts.requests, "a request to STS")
        process.send_signal(signal.SIGHUP)
        self.assertIn(signal.Signals(-process.wait(harness.DEADLINE)).name, self.unit_setting("RestartForceExitStatus"))


class SignatureHandler(dynamodb_model.Handler):
    def do_POST(self):
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers["content-length"]))
        target = self.requestline.split()[1]  # `path` has lost repeated slashes at its start
        self.server.faults += dynamodb_model.signature_faults(headers, body, secret_of, target)
        self.reply(400, b'{"__type":"AccessDeniedException","message":"the signature was checked"}')


class Signatures(Case):
    def test_paths_are_signed_as_by_botocore(self):
        gateway = dynamodb_model.Listener(SignatureHandler)
        self.addCleanup(gateway.close)
        for path in ("", "/v1/eu:shop", "/a%20b/~c+d@e/", "//a//b/../c/./", "/b\u00fccher", "/a?z=1&b=%2F&a"):
            with self.subTest(path):
                self.assert_refused("the signature was checked", "--endpoint", gateway.url + path, env=variables("A"))
                self.assertEqual([], gateway.faults)


class UnsupportedSources(Case):
    def test_a_role_without_a_token_file_gets_a_warning(self):
        done = self.run_setup(INSTANCE, {"AWS_ROLE_ARN": "orders", "AWS_WEB_IDENTITY_TOKEN_FILE": ""})
        self.assertEqual(0, done.returncode, done.stdout)
        self.assertIn("using AWS credentials from the container", done.stdout)
        self.assertIn("AWS_ROLE_ARN is set to orders, but that role is not used", done.stdout)

    def test_settings_of_a_profile(self):
        for setting in ("login_session", "role_arn", "sso_account_id", "sso_role_name"):
            self.write("config", f"[default]\n{keys('A')}{setting} = something\n")
            for words in ((), INSTANCE):
                self.assert_refused(setting, *words)
        self.assertEqual([], self.metadata.requests)

    def test_legacy_files_come_before_the_machine(self):
        legacy = self.write("legacy", "[Credentials]\n" + keys("BOTO"))
        self.assert_refused("AWS_CREDENTIAL_FILE", *INSTANCE, env={"AWS_CREDENTIAL_FILE": legacy})
        self.assert_refused(legacy, *INSTANCE, env={"BOTO_CONFIG": legacy})
        self.assert_refused(self.write(".boto", "[Credentials]\n" + keys("BOTO")), *INSTANCE)
        self.assertEqual([], self.metadata.requests)
        self.write(".boto", "[Boto]\ndebug = 0\n")
        self.assertEqual("ROLE", self.signer(*INSTANCE)[0])


class Rejections(Case):
    STORE = ("--access-key", f"OLD:{secret_of('OLD')}", "--access-key", f"NEW:{secret_of('NEW')}",
             "--access-key", "WRONG:another")

    def test_unknown_key(self):
        self.assert_refused("UnrecognizedClientException", env=variables("A"), requests=1)

    def test_a_rejection_renews_the_keys_and_its_token_is_not_repeated(self):
        self.assert_refused("InvalidSignatureException", requests=1,
                            env=variables("WRONG", AWS_SESSION_TOKEN=token_of("WRONG")))
        rejection, = self.proxy.exchanges
        self.assertIn(SECRET, rejection.response_body.decode())

        def reject(exchange):
            exchange.status, exchange.response_body, exchange.response_headers = (
                400, rejection.response_body, rejection.response_headers)

        self.write("config", "[default]\n" + self.process(document("OLD")))
        self.assertEqual(temporary("OLD"), self.signer())
        service = self.serve("--store-timeout", "25s")
        self.process(document("NEW"))
        self.proxy.once["TransactWriteItems"] = reject
        reply = service.post("/v1/items/rope/receipts", {"quantity": 1})
        self.assertEqual(202, reply.status, reply)
        self.await_signer(service, temporary("NEW"))
        harness.wait_until(lambda: service.get(reply.headers["Location"]).json["evidence"], "evidence")
        for text in (service.get(reply.headers["Location"]).text + reply.text, service.logged()):
            self.assertIn("InvalidSignatureException", text)
            self.assertNotIn(SECRET, text)


if __name__ == "__main__":
    harness.main()
