import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiError } from "../../src/api/error";
import { findDoubt, mergeAlarms } from "../../src/logic/health";
import { RecentByNode } from "../../src/logic/nodes";

function statusOf(name: string, codes: string[], leader = "n0") {
  return {
    node: { name, leader, nodes: [], etcd: [] },
    alarms: codes.map((code) => ({ code, subject: "", message: code, next_step: "" })),
  };
}

test("each alarm of any node is listed once, with its nodes unless all agree", () => {
  const merged = mergeAlarms([
    statusOf("n0", ["ALL"]),
    statusOf("n1", ["SOME", "ALL"]),
    statusOf("n2", ["ALL", "SOME"]),
  ]);
  assert.deepEqual(
    merged.map(({ code, reporters }) => [code, reporters]),
    [
      ["ALL", undefined],
      ["SOME", ["n1", "n2"]],
    ],
  );
  assert.equal(mergeAlarms([statusOf("n0", ["TWICE", "TWICE"])]).length, 2);
});

test("a node that no longer responds is forgotten", () => {
  const recent = new RecentByNode<string>();
  recent.update("n1", "old", 0);
  assert.deepEqual(recent.update("n0", "first", 1_000), ["first", "old"]);
  assert.deepEqual(recent.update("n0", "second", 21_000), ["second"]);
});

test("the service is healthy only if every check has run and passed", () => {
  const status = { data: statusOf("n0", []) };
  const failure = (reason: string) => ({ error: new ApiError(reason, "why") });
  const region = (renewed: boolean) => ({ data: { region: "eu", renewed } });
  assert.equal(findDoubt({ data: {} }, {}), null);
  assert.equal(findDoubt(status, failure("FAILED_PRECONDITION")), null);
  assert.equal(findDoubt(status, region(true)), null);
  for (const [doubt, expected] of [
    [findDoubt(status, {}), /Checking/],
    [findDoubt(status, region(false)), /eu is not renewing/],
    [findDoubt(status, failure("PERMISSION_DENIED")), /could not be checked: why/],
    [findDoubt(status, { ...region(true), ...failure("UNAVAILABLE") }), /could not be checked/],
    [findDoubt({ ...status, ...failure("UNREACHABLE") }, region(true)), /unknown/],
    [findDoubt({ data: statusOf("n0", [], "") }, region(true)), /choosing a leader/],
  ] as const) {
    assert.match(doubt?.text ?? "", expected);
  }
});
