// The usage and the plans of keys.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  findKey,
  logIn,
  rows,
  shows,
  tile,
} from "./lib/console.mjs";
import { audited, auditLines, control, Service, until } from "./lib/service.mjs";

const service = new Service();
const dialog = (page) => page.getByRole("dialog");
const usage = (page) => card(page, "Usage of a key");
const sha256 = (text) => createHash("sha256").update(text).digest("hex");
const describe = (pool, key) => service.call("quota/central/describe", { pool, key });
const planOf = async (pool, key) => (await describe(pool, key)).usage.plan;
const setPlans = (pool, changes) => service.call("quota/central/set-plans", { pool, changes });
const charge = (pool, key, tokens) =>
  service.call("quota/take", { prices: [{ pool, key, cost: tokens * 1000, action: "CHARGE" }] });

function createMonthlyPool(pool, request = {}) {
  // Months begin twelve hours from this time of day, so none ends during a test.
  const window_offset_seconds = ((new Date().getUTCHours() + 12) % 24) * 3600;
  const spec = { tokens: 10_000, window: "CALENDAR_MONTH", window_offset_seconds, per_key: true };
  return service.call("quota/central/set", { pool, spec, ...request });
}

async function open(page, identity, pool, key) {
  await logIn(page, identity, `/ui/central-pool?name=${pool}`);
  await findKey(page, key);
}

/** Waits until a row of the key's card has these amounts: used, limit and remaining. */
function showsAmounts(page, position, ...amounts) {
  const cells = rows(usage(page)).nth(position).locator("td.numeric");
  return until(
    `the amounts are ${amounts}`,
    async () => `${await cells.allTextContents()}` === `${amounts}`,
  );
}

browserTest("a plan is set, changed and removed, and the key keeps its usage", async (page) => {
  await createMonthlyPool("api");
  await charge("api", "acme", 8);
  await open(page, "root", "api", "acme");
  await button(page, "Set plan…").click();
  await page.getByLabel("First day of the month").fill("32");
  await shows(dialog(page), "The first day is from 1 to 31");
  assert.ok(await button(dialog(page), "Set plan").isDisabled());
  await page.getByLabel("First day of the month").fill("31");
  await page.getByLabel("Tokens per month").fill("100");
  await shows(
    dialog(page),
    "from the pool's 10 per month to 100 per month, from day 31",
    "usage of 8, which leaves 92",
  );
  await checkLook(page, "plan-dialog");
  await confirm(page, "Set plan", "They bought Pro");
  await showsAmounts(page, 0, 8, 100, 92);
  await shows(tile(page, "Plans"), /^1$/);
  assert.equal((await planOf("api", "acme")).start_day, 31);
  await audited({ kind: "reason", principal: "root", resource: "api", reason: "They bought Pro" });

  await button(page, "Change plan…").click();
  await shows(dialog(page), "has this plan already");
  await page.getByLabel("Tokens per month").fill("0");
  await shows(dialog(page), "which leaves nothing");
  await setPlans("api", [{ key: "acme", plan: { tokens: 50_000 } }]);
  await confirm(page, "Change plan", "Unpaid");
  await shows(dialog(page), "Somebody has changed the plan", "from 50 per month");
  await confirm(page, "Change plan", "Unpaid");
  await showsAmounts(page, 0, 8, 0, 0);

  await button(page, "Remove plan…").click();
  await confirm(page, "Remove plan", "Back to Free");
  await showsAmounts(page, 0, 8, 10, 2);
  assert.equal(await planOf("api", "acme"), undefined);
});

browserTest("the shown commands do what their dialogs would do", async (page) => {
  await createMonthlyPool("commands");
  const spec = { tokens: 1000, period_seconds: 900, per_key: true };
  await service.call("quota/central/set", { pool: "fixed", spec: { ...spec, window: "FIXED" } });
  await service.call("quota/central/set", { pool: "bucket", spec: { ...spec, burst: 3000 } });
  const none = { period_seconds: "0", burst: "0", start_day: 0 };
  const rate = { ...none, period_seconds: "900" };
  const hostile = "-it's $(echo a) \u202e";
  const steps = [
    [
      "commands",
      hostile,
      { Tokens: "7", "First day": "31" },
      { ...none, tokens: "7000", start_day: 31 },
    ],
    ["commands", hostile, { Tokens: "", "First day": "3" }, { ...none, start_day: 3 }],
    ["commands", hostile, { Tokens: "0", "First day": "" }, { ...none, tokens: "0" }],
    ["commands", hostile],
    ["fixed", "a b", { Tokens: "2.5" }, { ...none, tokens: "2500" }],
    ["bucket", "acme", { Tokens: "5", Burst: "2" }, { ...rate, tokens: "5000", burst: "2000" }],
    ["bucket", "acme", { Tokens: "0" }, { ...rate, tokens: "0" }],
  ];
  await logIn(page, "root");
  for (const [pool, key, fields, plan] of steps) {
    await page.goto(`/ui/central-pool?name=${pool}`);
    await findKey(page, key);
    await button(page, plan ? /^(Set|Change) plan…$/ : "Remove plan…").click();
    for (const [label, text] of Object.entries(fields ?? {})) {
      await dialog(page).getByLabel(label).fill(text);
    }
    await control("shell", await dialog(page).locator(".command").innerText());
    assert.deepEqual(await planOf(pool, key), plan);
  }
});

browserTest("a token bucket's plan has its own rate and burst", async (page) => {
  const spec = { tokens: 1000, burst: 3000, period_seconds: 86_400, per_key: true };
  await service.call("quota/central/set", { pool: "rates", spec });
  await open(page, "root", "rates", "acme");
  await shows(usage(page), "No plan and no usage", "It is full");
  await button(page, "Set plan…").click();
  await page.getByLabel("Tokens").fill("600");
  await dialog(page).getByRole("combobox").selectOption("minute");
  await page.getByLabel("Burst").fill("50");
  await confirm(page, "Set plan", "A launch");
  await shows(usage(page), "Plan: 600 per minute, burst 50");
  await showsAmounts(page, 0, 0, 50, 50);
  await checkLook(page, "bucket-usage");
});

browserTest("a reader sees both windows and usage above the limit, but no action", async (page) => {
  await until("a charge falls into the last seconds of a window", async () => {
    await service.call("quota/central/drop", { pool: "hourly" });
    const end = Math.ceil(Date.now() / 1000) + 2;
    const window = { window: "FIXED", period_seconds: 3600, window_offset_seconds: end % 3600 };
    await service.call("quota/central/set", {
      pool: "hourly",
      spec: { tokens: 10_000, per_key: true, ...window },
    });
    return (await charge("hourly", "acme", 35)).results[0].window_end === String(end);
  });
  await setPlans("hourly", [{ key: "globex", plan: { tokens: 2_500_000 } }]);
  await open(page, "viewer", "hourly", "acme");
  await showsAmounts(page, 1, 35, 10, 0);
  await charge("hourly", "acme", 3);
  await showsAmounts(page, 0, 3, 10, 7);
  await shows(rows(usage(page)).first(), /In 59 min.* UTC/);
  await shows(rows(card(page, "Keys")), /acme.*35$/);
  await checkLook(page, "key-usage");
  await button(card(page, "Keys"), "globex").click();
  await shows(usage(page), "Plan: 2,500 per hour");
  assert.equal(await page.locator("[aria-haspopup=dialog]").count(), 0);
  assert.deepEqual(
    auditLines().filter((line) => line.kind === "denied" && line.principal === "viewer"),
    [],
  );
});

browserTest("an identity that may only look at a pool finds and lists its keys", async (page) => {
  await createMonthlyPool("stock/api");
  await charge("stock/api", "acme", 1);
  await open(page, "billing", "stock/api", "acme");
  await showsAmounts(page, 0, 1, 10, 9);
  await shows(rows(card(page, "Keys")), "acme");
  assert.equal(await button(page, "Set plan…").count(), 0);
});

browserTest("a secret never leaves the page, and no key appears in a URL", async (page) => {
  const secret = "sk_live_0123456789";
  const hashed = `sha256:${sha256(secret).slice(0, 32)}`;
  await createMonthlyPool("secrets");
  await charge("secrets", hashed, 6);
  const requests = [];
  page.on("request", (request) => requests.push([request.url(), request.postData()]));
  await logIn(page, "root", "/ui/central-pool?name=secrets");
  const address = page.url();
  await shows(rows(card(page, "Keys")), sha256(hashed).slice(0, 30), "Only this hash");
  await page.getByLabel("It is a secret that proxies hash").check();
  await findKey(page, secret);
  await showsAmounts(page, 0, 6, 10, 4);
  await button(page, "Set plan…").click();
  await confirm(page, "Set plan", "A trial");
  await shows(rows(card(page, "Keys")), hashed, "10 per month");
  assert.equal(await page.getByRole("searchbox").inputValue(), "");
  const stored = await page.evaluate(() => [{ ...localStorage }, { ...sessionStorage }]);
  assert.ok(!JSON.stringify([requests, stored, await page.content()]).includes(secret));
  assert.deepEqual(
    requests.filter(([url]) => url.includes("sha256")),
    [],
  );
  assert.equal(page.url(), address);
});

browserTest("the list pages through all keys, or through those with a plan", async (page) => {
  await createMonthlyPool("many");
  const keys = Array.from({ length: 60 }, (_, number) => `key-${number}`);
  await service.call("quota/take", { prices: keys.map((key) => ({ pool: "many", key })) });
  await setPlans("many", [{ key: "key-7", plan: { start_day: 15 } }]);
  await logIn(page, "viewer", "/ui/central-pool?name=many");
  const address = page.url();
  const list = card(page, "Keys");
  const listed = async (count) => {
    await shows(list.locator(".pager"), new RegExp(`^${count} key`));
    return rows(list).getByRole("button").allInnerTexts();
  };
  const first = await listed(50);
  await button(list, "Next page").click();
  assert.deepEqual([...first, ...(await listed(10))].sort(), keys.toSorted());
  assert.equal(page.url(), address);
  await button(list, "First page").click();
  assert.deepEqual(await listed(50), first);
  await button(list, "Next page").click();
  await list.getByLabel("Show").selectOption("Keys with a plan");
  assert.deepEqual(await listed(1), ["key-7"]);
  await shows(rows(list), "the pool's limit, from day 15");
});

browserTest("a pool's limit goes to 0 and back, and it still stores its keys", async (page) => {
  const spec = { tokens: 5000, burst: 5000, period_seconds: 60, per_key: true };
  await service.call("quota/central/set", { pool: "closed", spec, store_keys: true });
  await setPlans("closed", [{ key: "acme", plan: { tokens: 0, period_seconds: 1 } }]);
  const before = await describe("closed");
  await logIn(page, "root", "/ui/central-pool?name=closed");
  for (const tokens of ["0", "5"]) {
    await button(page, "Change limit…").click();
    await page.getByLabel("Tokens per minute").fill(tokens);
    await page.getByLabel("Burst").fill("5");
    await shows(dialog(page), "Leaves 1 plan unchanged");
    await confirm(page, "Change limit", "Maintenance");
    await shows(tile(page, "Limit for each key"), new RegExp(`^${tokens}$`));
  }
  const after = await describe("closed");
  assert.deepEqual([after.spec, after.store_keys], [before.spec, true]);
});

browserTest(
  "a pool with one bucket shows its usage, and one on demand offers no plan",
  async (page) => {
    const spec = { tokens: 10_000, window: "FIXED", period_seconds: 1e9 };
    await service.call("quota/central/set", { pool: "plain", spec });
    await charge("plain", "", 12);
    await logIn(page, "root", "/ui/central-pool?name=plain");
    await shows(rows(card(page, "Usage")).locator("td.numeric"), /^12$/);
    assert.equal(await page.getByRole("searchbox").count(), 0);

    const definition = { ...spec, per_key: true };
    await service.call("quota/take", { prices: [{ pool: "auto/rule", key: "acme", definition }] });
    await page.goto("/ui/central-pool?name=auto/rule");
    await findKey(page, "acme");
    await shows(usage(page), "the pool was created on demand");
    assert.equal(await button(page, "Set plan…").count(), 0);
  },
);
