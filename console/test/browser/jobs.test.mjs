import assert from "node:assert/strict";
import { browserTest, card, checkLook, link, lists, main, rows, shows } from "./lib/console.mjs";
import { Service } from "./lib/service.mjs";

const service = new Service();
await service.call("namespaces/create", { name: "payments" });
await service.runJob("reports/daily", "cron-1", "2030-01-30");
await service.runJob("reports/daily", "cron-2", "2030-01-31");
await service.runJob("Backup", "db-1", "2030-W05");
const invoices = Array.from({ length: 52 }, (_, number) => `invoices/${100 + number}`);
for (const name of invoices) {
  await service.runJob(name, "billing-1", "2030-01", "payments");
}

browserTest(
  "the list has the last success of each job, and leads to its free lock",
  async (page) => {
    await page.goto("/ui");
    await link(page.getByRole("navigation"), "Jobs").click();
    await lists(page, ["Backup", "reports/daily"]);
    await shows(rows(page), "reports/daily", "2030-01-31", "cron-2", /ago|just now/);
    await checkLook(page, "jobs");
    await link(page, "reports/daily").click();
    await shows(card(page, "Holder"), "Nobody holds this lock");
    await shows(card(page, "Last success"), "2030-01-31", "cron-2", /ago|just now/);
    await checkLook(page, "job");
  },
);

browserTest("a lock's page shows a success when it is recorded", async (page) => {
  await page.goto("/ui/lock?name=migration");
  await shows(card(page, "Holder"), "Nobody holds this lock");
  assert.equal(await card(page, "Last success").count(), 0);
  await service.runJob("migration", "deploy-1", "v42");
  await service.acquire("migration", "deploy-2");
  await shows(card(page, "Holder"), "deploy-2");
  await shows(card(page, "Last success"), "v42", "deploy-1");
});

browserTest("the list has pages, and filters that are part of its address", async (page) => {
  await page.goto("/ui/jobs");
  await link(page, "Backup").waitFor();
  assert.equal(await page.getByLabel("Namespace").inputValue(), "default");
  await page.getByLabel("Namespace").selectOption("payments");
  await lists(page, invoices.slice(0, 50));
  await link(page, "Next page").click();
  await lists(page, invoices.slice(50));
  await page.getByLabel("Name begins with").fill("invoices/11");
  await lists(page, invoices.slice(10, 20));
  await page.reload();
  await link(page, "invoices/110").click();
  await shows(card(page, "Last success"), "billing-1");
  await page.goto("/ui/jobs?prefix=invoices");
  await shows(main(page), "No job matches");
  await page.goto("/ui/jobs?namespace=missing");
  await shows(main(page), "Not found");
});
