import assert from "node:assert/strict";
import { test } from "node:test";
import type { Identity } from "../../src/api/admin";
import { mayAdminister, mayAdministerService, readablePrefixes } from "../../src/logic/rights";

const admin: Identity = {
  principal: "root",
  role: "ADMIN",
  namespaces: [],
  allow: [],
  audit_log: false,
};
const limited: Identity = {
  ...admin,
  allow: [
    { prefix: "stock/", may_lock: false },
    { prefix: "stock/eu/", may_lock: true },
    { prefix: "orders/", may_lock: true },
  ],
};

test("only an administrator of all namespaces may act on the service", () => {
  assert.ok(mayAdministerService(admin));
  assert.ok(!mayAdministerService({ ...admin, namespaces: ["jobs"] }));
  assert.ok(!mayAdministerService({ ...admin, role: "USER" }));
});

test("an action on a resource needs the right to lock it", () => {
  assert.ok(mayAdminister(admin, "anything"));
  assert.ok(!mayAdminister({ ...admin, role: "READER" }, "anything"));
  assert.ok(mayAdminister(limited, "stock/eu/1"));
  assert.ok(!mayAdminister(limited, "stock/us/1"));
});

test("lists ask only for allowed prefixes, and for none twice", () => {
  assert.deepEqual(readablePrefixes(admin, ""), [""]);
  assert.deepEqual(readablePrefixes(limited, ""), ["orders/", "stock/"]);
  assert.deepEqual(readablePrefixes(limited, "st"), ["stock/"]);
  assert.deepEqual(readablePrefixes(limited, "orders/7"), ["orders/7"]);
  assert.deepEqual(readablePrefixes(limited, "secret"), []);
});
