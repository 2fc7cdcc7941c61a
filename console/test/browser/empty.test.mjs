import assert from "node:assert/strict";
import { browserTest, checkLook, link, main, shows } from "./lib/console.mjs";

browserTest("each view of an empty server says what to do", async (page) => {
  await page.goto("/ui");
  await shows(main(page), "Healthy", "Nobody is waiting", "No lock was acquired", "Single server");
  await checkLook(page, "empty-overview");
  const advice = {
    Locks: "holdfast lock",
    Waits: "Nobody is waiting",
    Elections: "holdfast elect",
    Jobs: "--once-per",
    Sessions: "holdfast session open",
    Agents: "holdfast agent --sessions",
    Quota: "holdfast quota create",
    Identities: "holdfast identity add",
    Regions: "holdfast region demo",
  };
  for (const [view, text] of Object.entries(advice)) {
    await link(page.getByRole("navigation"), view).click();
    await shows(main(page), text);
    assert.equal(await page.title(), `${view} · Holdfast`);
  }
  await checkLook(page, "empty-regions");
});

browserTest("a link to something that does not exist explains that", async (page) => {
  const explanations = {
    "/ui/lock?name=never": "Nobody holds this lock",
    "/ui/lock?name=a&namespace=missing": "Not found",
    "/ui/lock": "This request is not valid",
    "/ui/session?fp=0123456789ab": "This session is not open",
    "/ui/agent?owner=agent@gone": "This agent has no open session",
    "/ui/leased-pool?name=gone": "This pool does not exist",
    "/ui/central-pool?name=gone": "This pool does not exist",
    "/ui/namespaces?name=gone": "This list has no namespace gone",
    "/ui/no/such/page": "The console has no such page",
  };
  for (const [path, text] of Object.entries(explanations)) {
    await page.goto(path);
    await shows(main(page), text);
  }
});
