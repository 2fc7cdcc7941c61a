import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  main,
  rows,
  shows,
  tile,
} from "./lib/console.mjs";
import { audited, control, Service, settings } from "./lib/service.mjs";

/** Returns the number of the leader, and the address of a standby, where the console is opened. */
async function findNodes() {
  const leader = await control("leader");
  return { leader, standby: settings.urls[(leader + 1) % settings.urls.length] };
}

const newestChange = (page) => card(page, "Leader changes").getByRole("listitem").first();

browserTest("a standby's console makes the leader step down, and shows why", async (page) => {
  const { leader, standby } = await findNodes();
  await new Service(standby).acquire("jobs/a", "worker-1");
  await page.goto(`${standby}/ui`);
  await shows(tile(page, "Leader"), `n${leader}`);
  await shows(rows(card(page, "Nodes")), `n${leader}`, "Leader");
  await shows(tile(page, "Locks held"), /^1$/);
  await button(page, "Step down…").click();
  await shows(page.getByRole("dialog"), `Makes n${leader} stop leading`, "Keeps 1 lock");
  const reason = "Kernel update <b>שלום</b>\u202e";
  await confirm(page, "Step down", reason);
  await shows(newestChange(page), `Step-down from n${leader}`, "<b>שלום</b>U+202E", "anonymous");
  await audited({ principal: "anonymous", reason });
});

browserTest(
  "a failover appears while the page is open, with its cause and an alarm",
  async (page) => {
    const { leader, standby } = await findNodes();
    const service = new Service(standby);
    const grant = await service.acquire("jobs/b", "worker-1");
    const lockPage = await page.context().newPage();
    await lockPage.goto(`${standby}/ui/lock?name=jobs/b`);
    await shows(card(lockPage, "Holder"), "worker-1");
    await page.goto(`${standby}/ui`);
    await shows(tile(page, "Leader"), `n${leader}`);

    await control("kill", leader);
    await shows(newestChange(page), `Failover from n${leader}`, "crashed, hung or lost etcd");
    await shows(tile(page, "Leader"), `n${await control("leader")}`);
    await shows(page.locator(".tile"), "Leader", "Failover at");
    await shows(rows(card(page, "Nodes")), `n${leader}`, "Down");
    await shows(page.getByRole("list", { name: "Alarms" }), "NODE_DOWN", `n${leader}`, "Next step");
    await shows(page.getByRole("navigation"), "alarm");
    await checkLook(page, "cluster");

    await shows(card(lockPage, "Holder"), "worker-1");
    await service.release(grant);
    await shows(card(lockPage, "Hand-overs"), "Released by worker-1");
    await control("start", leader);
    await shows(rows(card(page, "Nodes")), `n${leader}`, "Standby");
    await page.getByText("NODE_DOWN").waitFor({ state: "detached" });
  },
);

browserTest(
  "without etcd, a search still works and a lock's page is marked as stale",
  async (page) => {
    const { standby } = await findNodes();
    await page.goto(`${standby}/ui/regions`);
    await shows(main(page), "This service has no regions");
    await page.goto(`${standby}/ui/lock?name=jobs/a`);
    await shows(card(page, "Holder"), "worker-1");
    await control("kill_etcd");
    await shows(page.locator(".banner"), "Some data is out of date");
    await shows(main(page), "worker-1", "As of");

    const search = await page.context().newPage();
    await search.goto(`${standby}/ui/locks`);
    await shows(rows(search), "jobs/a", "worker-1");
    await shows(search.locator(".banner"), "Some data is out of date");
    await control("start_etcd");
    await page.locator(".stale").waitFor({ state: "detached" });
    assert.equal(await card(page, "Holder").getByText("worker-1").count(), 1);
  },
);
