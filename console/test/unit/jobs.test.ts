import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../src/api/error";
import { firstNamespace, isListUnsupported } from "../../src/logic/jobs";

test("the list of jobs begins in a namespace that the identity may see", () => {
  assert.equal(firstNamespace(["billing", "default"]), "default");
  assert.equal(firstNamespace(["payments", "search"]), "payments");
  assert.equal(firstNamespace([]), "default");
});

test("a missing route is told apart from other errors", () => {
  assert.ok(isListUnsupported(new ApiError("NOT_FOUND", "", "path")));
  assert.ok(!isListUnsupported(new ApiError("NOT_FOUND", "", "namespace")));
  assert.ok(!isListUnsupported(new ApiError("UNAVAILABLE", "")));
  assert.ok(!isListUnsupported(undefined));
});
