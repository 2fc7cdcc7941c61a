import assert from "node:assert/strict";
import { test } from "node:test";
import { chain, fillPage, type Source } from "../../src/logic/paging";

/** A list like the server's, which examines at most `scan` entries in one request. */
function listOf(entries: number[], scan: number, matches = (entry: number) => entry >= 0) {
  const source: Source<number> = (token, size) => {
    const rows: number[] = [];
    let position = Number(token);
    const end = Math.min(entries.length, position + scan);
    while (position < end && rows.length < size) {
      rows.push(...entries.slice(position, ++position).filter(matches));
    }
    return Promise.resolve({ rows, next: position < entries.length ? String(position) : "" });
  };
  return source;
}

const upTo = (count: number) => [...Array(count).keys()];

test("a page is filled across empty responses, and the next page skips nothing", async () => {
  const source = listOf(upTo(100), 7, (entry) => entry % 20 === 0);
  const first = await fillPage(source, "", 3);
  assert.deepEqual(first.rows, [0, 20, 40]);
  assert.deepEqual(await fillPage(source, first.next, 3), { rows: [60, 80], next: "" });
});

test("a very long search stops with a token from which it can continue", async () => {
  const page = await fillPage(listOf(upTo(1000), 1, () => false));
  assert.deepEqual(page, { rows: [], next: "100" });
});

test("chained lists page like one list", async () => {
  const source = chain([listOf([1, 2, 3], 2), listOf([], 2), listOf([4, 5], 2)]);
  const first = await fillPage(source, "", 2);
  const second = await fillPage(source, first.next, 2);
  assert.deepEqual(
    [first.rows, second.rows],
    [
      [1, 2],
      [3, 4],
    ],
  );
  assert.deepEqual(await fillPage(source, second.next, 2), { rows: [5], next: "" });
});

test("a chain tolerates no lists, and a token from a longer chain", async () => {
  assert.deepEqual(await fillPage(chain([])), { rows: [], next: "" });
  assert.deepEqual(await fillPage(chain([listOf([1], 1)]), "7:x"), { rows: [], next: "" });
});
