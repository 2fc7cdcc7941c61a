import assert from "node:assert/strict";
import { browserTest, card, checkLook, link, main, rows, shows, tile } from "./lib/console.mjs";
import { control, Service } from "./lib/service.mjs";

const service = new Service();
const banner = (page) => page.locator(".banner .note");

browserTest("the page keeps its data while the server is away, and recovers", async (page) => {
  const grant = await service.acquire("jobs/a", "worker-1");
  await page.goto("/ui/lock?name=jobs/a");
  await shows(card(page, "Holder"), "worker-1");
  await control("kill");
  await shows(banner(page), "The server is not responding");
  await shows(main(page), "worker-1", /As of \d\d:\d\d:\d\d/);

  // The lease may have been renewed meanwhile, so its countdown must stand still.
  const lease = await tile(page, "Lease left").innerText();
  await checkLook(page, "server-away");
  assert.equal(await tile(page, "Lease left").innerText(), lease);

  await link(page.getByRole("navigation"), "Locks").click();
  await shows(main(page), "This cannot be shown right now");
  await control("start");
  await service.release(grant);
  await service.acquire("jobs/a", "worker-2");
  await shows(rows(page), "worker-2");
  await banner(page).waitFor({ state: "detached" });
});

browserTest("a server that hangs is noticed, and is not called healthy", async (page) => {
  await page.goto("/ui");
  await shows(main(page), "Healthy.");
  await control("pause");
  try {
    await shows(banner(page), "The server is not responding");
    await shows(main(page), "The health of the service is unknown");
  } finally {
    await control("resume");
  }
  await shows(main(page), "Healthy.");
  await banner(page).waitFor({ state: "detached" });
});
