import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { test } from "node:test";
import type { CentralSpec } from "../../src/api/quota";
import * as plans from "../../src/logic/plans";
import { hashedKey } from "../../src/logic/secret_key";
import { quoteForShell, toPlainText } from "../../src/logic/text";

const common = { tokens: "5000", per_key: true, max_keys: "0", shadow: false };
const monthly: CentralSpec = {
  ...common,
  window: "CALENDAR_MONTH",
  period_seconds: "0",
  burst: "0",
};
const fixed: CentralSpec = { ...common, window: "FIXED", period_seconds: "900", burst: "0" };
const bucket: CentralSpec = {
  ...common,
  window: "TOKEN_BUCKET",
  period_seconds: "1",
  burst: "9000",
};
const name = { namespace: "default", pool: "api", mode: "central" } as const;

const parse = (spec: CentralSpec, changes: Partial<plans.PlanForm>) =>
  plans.parsePlan(spec, { ...plans.formOf(spec, undefined), ...changes });

test("a form becomes a plan, its words and its command, and the plan fills the form again", () => {
  const cases: [CentralSpec, Partial<plans.PlanForm>, string, string][] = [
    [
      monthly,
      { tokens: "10", startDay: "31" },
      "10 per month, from day 31",
      "--limit 10/month --start-day 31",
    ],
    [monthly, { tokens: " ", startDay: "07" }, "the pool's limit, from day 7", "--start-day 7"],
    [monthly, { tokens: "0.0" }, "0 per month", "--limit 0/month"],
    [fixed, { tokens: "1500.5" }, "1,500.5 per 15 min", "--limit 1500.5/900s"],
    [bucket, { periodSeconds: "60" }, "5 per minute, burst 9", "--rate 5/min --burst 9"],
    [bucket, { tokens: "0", burst: "ignored" }, "0 per second", "--rate 0/s"],
  ];
  for (const [spec, changes, words, options] of cases) {
    const plan = parse(spec, changes);
    assert.ok(plan, words);
    assert.equal(plans.describePlan(spec, plan), words);
    assert.equal(
      plans.planCommand(name, "acme", spec, { to: plan }),
      `holdfast quota set api acme ${options}`,
    );
    assert.deepEqual(plans.parsePlan(spec, plans.formOf(spec, plan)), plan);
  }
});

test("the plan of a window has no period, and that of an empty bucket has no burst", () => {
  const zero = { tokens: "0", burst: "0", start_day: 0 };
  assert.deepEqual(parse(fixed, { tokens: "0" }), { ...zero, period_seconds: "0" });
  assert.deepEqual(parse(bucket, { tokens: "0" }), { ...zero, period_seconds: "1" });
});

test("a form with a mistake is no plan", () => {
  for (const startDay of ["0", "32", "1.5", "-1", "last"]) {
    assert.equal(parse(monthly, { startDay }), null, startDay);
  }
  assert.equal(parse(monthly, { tokens: "" }), null);
  assert.equal(parse(monthly, { tokens: "many", startDay: "3" }), null);
  assert.equal(parse(bucket, { burst: "0" }), null);
});

test("a limit of 0 differs from the pool's limit, and from no plan", () => {
  const day = { period_seconds: "0", burst: "0", start_day: 3 };
  assert.ok(plans.isSamePlan(day, { ...day }));
  assert.ok(!plans.isSamePlan(day, { ...day, tokens: "0" }));
  assert.ok(!plans.isSamePlan(day, undefined));
});

test("a command names its namespace, and a key cannot pass for an option", () => {
  assert.equal(
    plans.planCommand({ ...name, namespace: "shop" }, "-h", monthly, {}),
    "holdfast quota set api --namespace shop --remove -- -h",
  );
  assert.equal(plans.planCommand(name, "a\0b", monthly, {}), null);
});

test("a command also takes away what the new plan lacks", () => {
  const day = { period_seconds: "0", burst: "0", start_day: 3 };
  const from = { ...day, tokens: "1000" };
  assert.equal(
    plans.planCommand(name, "a", monthly, { from, to: { ...from, start_day: 0 } }),
    "holdfast quota set api a --limit 1/month --start-day 0",
  );
  assert.equal(
    plans.planCommand(name, "a", monthly, { from, to: day }),
    "holdfast quota set api a --remove && holdfast quota set api a --start-day 3",
  );
});

test("a shell reads each quoted word back, and the quoting has no hidden character", () => {
  const plain = [
    "acme",
    "",
    "a  b",
    "it's",
    "$(echo a)`echo b`",
    "~",
    "*",
    "a\\",
    "=a",
    "#a",
    "é😀",
  ];
  const hidden = ["a\nb", "'\\!$HOME\u202e1", "\u00a0", "\t\r", "\u{e0041}a"];
  for (const word of [...plain, ...hidden]) {
    const quoted = quoteForShell(word);
    assert.equal(toPlainText(quoted), quoted);
    assert.doesNotMatch(quoted, /[^\S ]/);
    const printed = execFileSync("bash", ["-c", `printf '[%s]' ${quoted}`], { encoding: "utf8" });
    assert.equal(printed, `[${word}]`);
  }
});

test("a secret is hashed with SHA-256 at every length around the ends of blocks", () => {
  for (let length = 0; length < 200; length++) {
    for (const secret of ["k".repeat(length), `é😀${"k".repeat(length)}`]) {
      const digest = createHash("sha256").update(secret).digest("hex");
      assert.equal(hashedKey(secret), `sha256:${digest.slice(0, 32)}`);
    }
  }
});
