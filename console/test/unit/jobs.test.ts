import assert from "node:assert/strict";
import { test } from "node:test";
import { firstNamespace } from "../../src/logic/jobs";

test("the list of jobs begins in a namespace that the identity may see", () => {
  assert.equal(firstNamespace(["billing", "default"]), "default");
  assert.equal(firstNamespace(["payments", "search"]), "payments");
  assert.equal(firstNamespace([]), "default");
});
