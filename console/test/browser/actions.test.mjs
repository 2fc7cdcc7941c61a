import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  logIn,
  main,
  polls,
  shows,
  tile,
} from "./lib/console.mjs";
import { audited, auditLines, Service } from "./lib/service.mjs";

const service = new Service();
const dialog = (page) => page.getByRole("dialog");
const holderOf = async (resource) => (await service.call("locks/describe", { resource })).holder;

async function openBreak(page, name) {
  await logIn(page, "root", `/ui/lock?name=${name}`);
  await button(page, "Break lock…").click();
}

browserTest("a break is previewed once, needs a reason, and is audited", async (page) => {
  const { token } = await service.acquire("jobs/a", "worker-1", { ttl: "200s" });
  await service.enqueue("jobs/a", "worker-2");
  await openBreak(page, "jobs/a");
  await shows(dialog(page), "from worker-1", `token ${token}`, "Hands the lock over to worker-2");
  for (const reason of ["  ", "é".repeat(129)]) {
    await confirm(page, "Break lock", reason);
    await shows(dialog(page), "Give a reason of at most 256 bytes");
  }
  await page.getByPlaceholder("It is written to the audit log").waitFor();
  await checkLook(page, "break-dialog");
  await polls(page, "/v1/locks/describe", 1);
  assert.equal((await holderOf("jobs/a")).revoking, false);

  await confirm(page, "Break lock", "The worker hangs");
  await shows(page.getByRole("status"), "The holder can no longer renew");
  await shows(main(page), "Being broken", "Reason: The worker hangs");
  await audited({
    verb: "BREAK",
    principal: "root",
    resource: "jobs/a",
    reason: "The worker hangs",
  });
  const breaks = auditLines().filter((line) => line.verb === "BREAK" && line.resource === "jobs/a");
  assert.deepEqual(
    breaks.map((line) => line.outcome),
    ["WOULD_BREAK", "REVOKING_STARTED"],
  );
});

browserTest("a preview does not promise the lock to a waiter that gives up", async (page) => {
  await service.acquire("jobs/d", "worker-1", { ttl: "240s" });
  await service.enqueue("jobs/d", "hasty", { wait: "180s" });
  await openBreak(page, "jobs/d");
  await shows(dialog(page), "May leave the lock free", "hasty, gives up in");
  await service.enqueue("jobs/d", "patient");
  await page.getByLabel("End the lease immediately").check();
  await shows(dialog(page), "Hands the lock over to hasty");
  await page.getByLabel("End the lease immediately").uncheck();
  await shows(dialog(page), "Hands the lock over to patient", "hasty, gives up in");
});

browserTest("an immediate break warns of its risk, and hands the lock over", async (page) => {
  await service.acquire("jobs/b", "worker-1");
  await service.enqueue("jobs/b", "worker-2");
  await openBreak(page, "jobs/b");
  await page.getByLabel("End the lease immediately").check();
  await shows(dialog(page), "This namespace is advisory");
  await confirm(page, "Break lock", "The host is off");
  await shows(
    card(page, "Hand-overs"),
    /Handed over to worker-2.*Taken from worker-1.*The host is off/,
  );
  await audited({ verb: "BREAK", outcome: "ENDED_NOW", reason: "The host is off" });
});

browserTest("a break never hits a holder that was not previewed", async (page) => {
  const first = await service.acquire("jobs/c", "worker-1");
  await openBreak(page, "jobs/c");
  await shows(dialog(page), "from worker-1");
  await service.release(first);
  const second = await service.acquire("jobs/c", "worker-2");
  await confirm(page, "Break lock", "Too late");
  await shows(dialog(page), "The holder has changed", "from worker-2");
  assert.equal((await holderOf("jobs/c")).revoking, false);

  await service.release(second);
  await confirm(page, "Break lock", "Later still");
  await shows(dialog(page), "nobody holds this lock any more");
  assert.ok(await button(dialog(page), "Break lock").isDisabled());
});

browserTest("a leased pool gets a new limit, and keeps the rest of its spec", async (page) => {
  await service.createLeasedPool("api", 100);
  const before = (await service.call("quota/describe", { pool: "api" })).spec;
  await logIn(page, "root", "/ui/leased-pool?name=api");
  await button(page, "Change limit…").click();
  await page.getByLabel("Tokens per second").fill("lots");
  await shows(dialog(page), "Enter positive numbers");
  assert.ok(await button(dialog(page), "Change limit").isDisabled());
  await page.getByLabel("Tokens per second").fill("250.5");
  await shows(dialog(page), "from 100 per second, burst 100 to 250.5 per second, burst 100");
  await checkLook(page, "limit-dialog");
  await confirm(page, "Change limit", "A larger plan");
  await shows(tile(page, "Limit"), "250.5");
  const after = (await service.call("quota/describe", { pool: "api" })).spec;
  assert.deepEqual(after, { ...before, limit: { rate: "250500", burst: "100000" } });
  await audited({ kind: "reason", principal: "root", reason: "A larger plan" });
});

browserTest("a central pool gets a new limit, after a preview of the latest one", async (page) => {
  await service.createCentralPool("logins", 5);
  await logIn(page, "root", "/ui/central-pool?name=logins");
  await button(page, "Change limit…").click();
  await page.getByLabel("Tokens per hour").fill("20");
  await page.getByLabel("Burst").fill("10");
  await shows(dialog(page), "from 5 per hour, burst 5 to 20 per hour, burst 10");
  await service.createCentralPool("logins", 7);
  await confirm(page, "Change limit", "A busy day");
  await shows(dialog(page), "Somebody has changed the limit", "from 7 per hour");
  await confirm(page, "Change limit", "A busy day");
  await shows(tile(page, "Limit for each key"), "20");
  const { spec } = await service.call("quota/central/describe", { pool: "logins" });
  assert.deepEqual([spec.tokens, spec.burst, spec.allow_refund], ["20000", "10000", true]);
  await audited({ kind: "reason", principal: "root", reason: "A busy day" });
});
