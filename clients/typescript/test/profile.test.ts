import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

import { resolveConfig } from "../src/config.js";
import type { ClientOptions } from "../src/options.js";
import { skipSeconds, temporaryPath } from "./support.js";

function writeProfile(t: TestContext, files: Record<string, string>): string {
  const folder = temporaryPath(t, "profile");
  mkdirSync(folder);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

/** Returns the endpoints and the token of a client, and whether it uses TLS. */
function settingsOf(options: ClientOptions, env: NodeJS.ProcessEnv = {}): unknown[] {
  const { endpoints, tokens, certificates } = resolveConfig(options, env);
  return [endpoints.map(({ address }) => address).join(), tokens.get(), certificates !== undefined];
}

test("a profile's files may have a byte order mark and blanks", (t) => {
  const profile = writeProfile(t, {
    endpoints: "\uFEFFa:1, b:2 \r\n\r\nc:3\r\n",
    token: "\uFEFF t \r\n",
    tls: "\uFEFF system \r\n",
  });
  assert.deepEqual(settingsOf({ profile }), ["a:1,b:2,c:3", "t", true]);
});

test("the option profile replaces variables, and yields to options", (t) => {
  const env = {
    HOLDFAST_PROFILE: "missing",
    HOLDFAST_ENDPOINTS: "e:1",
    HOLDFAST_TOKEN_FILE: "missing",
    HOLDFAST_CA: "missing",
  };
  const plain = writeProfile(t, { endpoints: "p:1", tls: "off" });
  assert.deepEqual(settingsOf({ profile: plain }, env), ["p:1", undefined, false]);
  const profile = writeProfile(t, { endpoints: "p:1", token: "p", tls: "system" });
  assert.deepEqual(settingsOf({ profile, endpoints: "o:1" }, env), ["o:1", "p", true]);
  assert.deepEqual(settingsOf({ profile, token: "o", tls: false }, env), ["p:1", "o", false]);
});

test("HOLDFAST_PROFILE yields to other variables", (t) => {
  const HOLDFAST_PROFILE = writeProfile(t, { endpoints: "p:1", token: "p", tls: "system" });
  assert.deepEqual(settingsOf({}, { HOLDFAST_PROFILE }), ["p:1", "p", true]);
  const HOLDFAST_TOKEN_FILE = join(writeProfile(t, { token: "e" }), "token");
  assert.deepEqual(settingsOf({}, { HOLDFAST_PROFILE, HOLDFAST_TOKEN_FILE }), ["p:1", "e", true]);
});

test("HOLDFAST_PROFILE is ignored beside other endpoints", (t) => {
  const valid = writeProfile(t, { endpoints: "p:1", token: "p", tls: "system" });
  const wanted = ["o:1", undefined, false];
  for (const HOLDFAST_PROFILE of [valid, "missing"]) {
    assert.deepEqual(settingsOf({ endpoints: "o:1" }, { HOLDFAST_PROFILE }), wanted);
    assert.deepEqual(settingsOf({}, { HOLDFAST_PROFILE, HOLDFAST_ENDPOINTS: "o:1" }), wanted);
  }
});

test("a token leaves the machine without TLS only on request", (t) => {
  const profile = writeProfile(t, { endpoints: "p:1", token: "t", tls: "off" });
  const refusal = { field: "endpoints", message: /would go to .* without TLS/ };
  for (const endpoints of ["a:1", "unix:/a,a:1", "127.0.0.1.example", "grpc://[fd00::1]"]) {
    assert.throws(() => settingsOf({ endpoints, token: "t" }), refusal);
    assert.throws(() => settingsOf({ endpoints, token: () => "t" }), refusal);
    assert.throws(() => settingsOf({ endpoints, profile }), refusal);
  }
  for (const options of [
    { endpoints: "localhost,127.0.0.2,[::1],unix:/a" },
    { endpoints: "http://a,b" },
    { endpoints: "a", tls: false },
    { profile },
  ]) {
    assert.deepEqual(settingsOf({ ...options, token: "t" }).slice(1), ["t", false]);
  }
});

test("an invalid profile names the cause", (t) => {
  const brokenLink = writeProfile(t, { endpoints: "a", tls: "off" });
  symlinkSync("missing", join(brokenLink, "ca.pem"));
  for (const [cause, profile] of Object.entries({
    "cannot read .*endpoints": writeProfile(t, {}),
    "is empty": writeProfile(t, { endpoints: " ,\n", tls: "off" }),
    "is not HOST:PORT": writeProfile(t, { endpoints: "a:b", tls: "off" }),
    "is not UTF-8": writeProfile(t, { endpoints: "a\0", tls: "off" }),
    "needs ca.pem": writeProfile(t, { endpoints: "a" }),
    "must say": writeProfile(t, { endpoints: "a", tls: "off\nsystem" }),
    "contains no token": writeProfile(t, { endpoints: "a", tls: "off", token: "" }),
    "cannot read .*ca.pem": brokenLink,
  })) {
    assert.throws(() => settingsOf({ profile }), new RegExp(cause));
  }
});

test("a profile's token is read again", (t) => {
  const profile = writeProfile(t, { endpoints: "a", token: "old", tls: "off" });
  const { tokens } = resolveConfig({ profile }, {});
  writeFileSync(join(profile, "token"), "new");
  skipSeconds(2);
  assert.equal(tokens.get(), "new");
});
