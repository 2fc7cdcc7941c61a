import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  lists,
  main,
  rows,
  shows,
} from "./lib/console.mjs";
import { audited, auditLines, control, Service, settings } from "./lib/service.mjs";

const { a } = settings.urls;
const service = new Service(a);
const dialog = (page) => page.getByRole("dialog");
const domain = (page, name) => rows(card(page, "Domains")).filter({ hasText: `${name}.` });
const owner = (page, name) => domain(page, name).locator("[data-label=Owner]");
const newestMove = (page) => card(page, "Moves and promotions").getByRole("listitem").first();

const orders = Array.from({ length: 14 }, (_, number) => `order/${10 + number}`);
for (const name of orders) {
  await service.acquire(name, "checkout-1", { namespace: "eu.orders" });
}
await service.acquire("order/99", "checkout-2", { namespace: "us.orders" });

browserTest("a region shows owners, validity and voters, and what its lists omit", async (page) => {
  await page.goto(`${a}/ui/regions`);
  await shows(domain(page, "eu"), "Served", /[1-6]\.\d s/);
  await shows(owner(page, "us"), /^b$/);
  await shows(rows(card(page, "Voters")), "Leader");
  assert.equal(await rows(card(page, "Voters")).count(), 3);

  await page.goto(`${a}/ui/locks`);
  await lists(page, orders);
  await shows(main(page), "For us, open the console of region b");
  await page.goto(`${a}/ui/lock?namespace=us.orders&name=order/99`);
  await shows(main(page), "served by region b", "checkout-2");
});

browserTest("a domain is frozen and thawed", async (page) => {
  await page.goto(`${a}/ui/regions`);
  await button(page, "Freeze eu").click();
  await shows(dialog(page), "Stops other regions", "Ends no lock");
  await confirm(page, "Freeze domain", "Network maintenance");
  await shows(domain(page, "eu"), "Frozen");
  await audited({ kind: "reason", reason: "Network maintenance" });
  await button(page, "Thaw eu").click();
  await confirm(page, "Thaw domain", "The maintenance is over");
  await button(page, "Freeze eu").waitFor();
  await audited({ kind: "reason", reason: "The maintenance is over" });
});

browserTest("a move says how many locks it ends, and appears in the history", async (page) => {
  await page.goto(`${a}/ui/regions`);
  await button(page, "Move eu").click();
  await shows(dialog(page), "Ends 14 locks", "in eu.orders at once", "empty in region b");
  await checkLook(page, "move-dialog");
  await confirm(page, "Move domain", "Follow the traffic");
  await shows(page.getByRole("status"), "The domain eu is in region b");
  await shows(owner(page, "eu"), /^b$/);
  await shows(newestMove(page), "eu: Planned move from a to b");
  await audited({ kind: "reason", reason: "Follow the traffic" });
});

browserTest(
  "a move of an advisory domain stays pending until its lock is released",
  async (page) => {
    const grant = await service.acquire("report", "cron-1", { namespace: "jobs.nightly" });
    await page.goto(`${a}/ui/regions`);
    await button(page, "Move jobs").click();
    await shows(dialog(page), "Revokes 1 lock in jobs.nightly first");
    await confirm(page, "Move domain", "Empty this region");
    await shows(dialog(page), "In progress");
    await shows(page.locator("tr"), "Draining", "Moving to b");
    await service.release(grant);
    await shows(page.getByRole("status"), "The domain jobs is in region b");
    await audited({ kind: "reason", reason: "Empty this region" });
    assert.equal(auditLines().filter((line) => line.reason === "Empty this region").length, 1);
  },
);

browserTest("a cancellation that comes too late does not move the domain back", async (page) => {
  const grant = await service.acquire("report", "cron-1", { namespace: "late.nightly" });
  const move = { verb: "MOVE", domain: "late", region: "b" };
  await service.call("regions/steer", move);
  await page.goto(`${a}/ui/regions`);
  await button(page, "Move late").click();
  await page.getByLabel("To region").selectOption("a");
  await shows(dialog(page), "Cancels the pending move");
  await service.release(grant);
  await shows(page.locator("tr", { hasText: "late." }).locator("[data-label=Owner]"), /^b$/);
  await confirm(page, "Move domain", "Too late");
  await shows(dialog(page), "The domain has moved meanwhile", "in region b");
});

browserTest("the loss of a region raises alarms, and a promotion follows", async (page) => {
  await page.goto(`${a}/ui/regions`);
  await shows(owner(page, "us"), /^b$/);
  await control("kill", "b");
  await shows(card(page, "Moves and promotions"), "us: Promotion from b to a");
  await shows(domain(page, "us"), "Served");
  await shows(page.getByRole("list", { name: "Alarms" }), "REGION_UNREACHABLE", "Next step");
  await shows(rows(card(page, "Voters")), "Unreachable");
  await checkLook(page, "regions");
  await page.goto(`${a}/ui`);
  await shows(page.getByRole("list", { name: "Alarms" }), "REGION_UNREACHABLE");
});
