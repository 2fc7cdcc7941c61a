// Names, owners, values and reasons come from clients, so they must be harmless whatever they say.
import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  findKey,
  main,
  rows,
  shows,
} from "./lib/console.mjs";
import { keepDoing, Service } from "./lib/service.mjs";

const hostile = (label) => `${label}<img src=x onerror=alert(1)>&amp;"'#?+ שלום\u202egpj.exe`;
const shown = (label) => hostile(label).replace("\u202e", "U+202E");

const service = new Service();
const name = hostile("name");
await service.runJob(name, hostile("runner"), hostile("run"));
await service.campaign(name, hostile("owner"), hostile("value"));
await service.enqueue(name, hostile("waiter"), { metadata: { key: hostile("metadata") } });
await service.openSession(hostile("session"));
await service.openSession(`agent@${hostile("host")}`);
await service.createCentralPool("logins", 5);
// A key leaves the list of the busiest ones unless it is still in use.
void keepDoing(() => service.take("logins", hostile("key")), 500);

/** Waits until each text appears literally and in its own direction scope. */
async function showsAsText(scope, ...labels) {
  for (const label of labels) {
    await shows(scope.locator("bdi"), shown(label));
  }
  const page = scope.page();
  assert.equal(await page.locator("img:not(.brand img)").count(), 0);
  assert.doesNotMatch(await page.locator("html").textContent(), /\u202e/);
}

browserTest("lists show markup and direction marks as text", async (page) => {
  const labelsOf = {
    "/ui": ["name", "owner", "waiter"],
    "/ui/locks": ["name", "owner"],
    "/ui/waits": ["name", "owner", "waiter"],
    "/ui/elections": ["name", "owner", "value"],
    "/ui/jobs": ["name", "runner", "run"],
    "/ui/sessions": ["session", "host"],
    "/ui/central-pool?name=logins": ["key"],
    "/ui/agents": ["host"],
  };
  for (const [path, labels] of Object.entries(labelsOf)) {
    await page.goto(path);
    await showsAsText(main(page), ...labels);
  }
  await rows(page).getByRole("link").click();
  await showsAsText(card(page, "Shared sessions"), "host");
});

browserTest("a hostile name can be searched, linked to and broken", async (page) => {
  await page.goto("/ui/locks");
  await page.getByLabel("Name begins with").fill(name);
  await page.waitForURL(/prefix=/);
  await page.reload();
  await rows(page).getByRole("link").click();
  await page.reload();
  await showsAsText(main(page), "name", "owner", "value", "waiter", "runner", "run");
  await button(page, "Break lock…").click();
  await showsAsText(page.getByRole("dialog"), "name", "owner", "waiter");
  await page.getByLabel("End the lease immediately").check();
  await confirm(page, "Break lock", hostile("reason"));
  await showsAsText(card(page, "Hand-overs"), "owner", "reason");
  await showsAsText(card(page, "Holder"), "waiter", "metadata");
  await checkLook(page, "hostile-text");
});

browserTest("a hostile key can be found, given a plan and listed", async (page) => {
  await page.goto("/ui/central-pool?name=logins");
  await findKey(page, hostile("customer"));
  await showsAsText(card(page, "Usage of a key"), "customer");
  await button(page, "Set plan…").click();
  await shows(page.getByRole("dialog").locator(".command"), "\\xe2\\x80\\xaegpj.exe' --rate");
  await showsAsText(page.getByRole("dialog"), "customer");
  await checkLook(page, "hostile-plan-dialog");
  await confirm(page, "Set plan", "A trial");
  await showsAsText(card(page, "Keys"), "customer");
  await card(page, "Busiest keys").getByRole("button").click();
  await showsAsText(card(page, "Usage of a key"), "key");
  await findKey(page, "W".repeat(255));
  await shows(card(page, "Usage of a key"), "W".repeat(255));
  await checkLook(page, "hostile-key");
});

browserTest("text from the address and very long values break nothing", async (page) => {
  await page.goto(`/ui/lock?name=a&namespace=${encodeURIComponent(hostile("namespace"))}`);
  await shows(main(page), /not valid|Not found/);
  await showsAsText(main(page), "namespace");
  await service.campaign("w".repeat(250), "W".repeat(128), "v".repeat(1024));
  await page.goto(`/ui/lock?name=${"w".repeat(250)}`);
  await shows(card(page, "Holder"), "v".repeat(1024));
  await checkLook(page, "long-text");
});
