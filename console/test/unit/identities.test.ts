import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredIdentity } from "../../src/api/identities";
import { formatAgo, plural } from "../../src/logic/format";
import { type ListedIdentity, toIdentityPage } from "../../src/logic/identities";
import { fillPage, type Source } from "../../src/logic/paging";

function identitiesOf(length: number): StoredIdentity[] {
  const rest = { role: "USER", namespaces: [], allow: [], tokens: [], removed: false };
  return Array.from({ length }, (_, number) => ({ name: `app-${number}`, ...rest }));
}

test("the pages have each identity once, however short the responses are", async () => {
  const log = identitiesOf(10_000);
  for (const file of [0, 3, 60].map(identitiesOf)) {
    const source: Source<ListedIdentity> = (token, size) => {
      assert.ok(size > 0);
      const end = Number(token) + Math.min(size, 17);
      const page = toIdentityPage({
        identities: log.slice(Number(token), end),
        file_identities: token === "" ? file : [],
        next_page_token: end < log.length ? String(end) : "",
      });
      return Promise.resolve(page);
    };
    const seen: string[] = [];
    let token = "";
    do {
      const page = await fillPage(source, token);
      seen.push(...page.rows.map((row) => `${row.source} ${row.name}`));
      token = page.next;
    } while (token !== "");
    assert.deepEqual(seen, [
      ...file.map(({ name }) => `file ${name}`),
      ...log.map(({ name }) => `log ${name}`),
    ]);
  }
});

test("an age has one unit, and is never negative", () => {
  const time = "2026-01-01T00:00:00.123456789Z";
  assert.deepEqual(
    [-5, 59, 60, 7_300, 400 * 86_400].map((seconds) =>
      formatAgo(time, Date.parse(time) + seconds * 1000),
    ),
    ["just now", "just now", "1 min ago", "2 h ago", "400 d ago"],
  );
});

test("a noun that ends in y has the right plural", () => {
  assert.deepEqual(
    [plural(1, "identity"), plural(2, "identity"), plural(2, "key")],
    ["1 identity", "2 identities", "2 keys"],
  );
});
