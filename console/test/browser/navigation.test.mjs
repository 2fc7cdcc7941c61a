import assert from "node:assert/strict";
import {
  browserTest,
  card,
  link,
  lists,
  main,
  polls,
  recordPaths,
  rows,
  shows,
} from "./lib/console.mjs";
import { Service, until } from "./lib/service.mjs";

const SEARCH = "Name, holder or waiter";

const service = new Service();
await service.call("namespaces/create", { name: "bulk" });
await service.acquire("jobs/c", "worker-1");
await service.acquire("jobs/a", "worker-2");
await service.acquire("jobs/b", "worker-2");
await service.enqueue("jobs/a", "worker-3");
await service.enqueue("jobs/b", "worker-3");
await service.enqueue("jobs/b", "worker-4");
const bulk = Array.from({ length: 60 }, (_, number) => `item/${100 + number}`);
await Promise.all(bulk.map((name) => service.acquire(name, "loader", { namespace: "bulk" })));

const hasFocus = (locator) =>
  until(`${locator} has the focus`, () =>
    locator.evaluate((node) => node === document.activeElement),
  );

async function tabTo(page, locator) {
  await until(`the Tab key reaches ${locator}`, async () => {
    await page.keyboard.press("Tab");
    return locator.evaluate((node) => node.matches(":focus-visible"));
  });
}

browserTest("locks can be searched and sorted, and the link restores that", async (page) => {
  await page.goto("/ui/locks");
  await page.getByLabel("Name begins with").pressSequentially("jobs/");
  await lists(page, ["jobs/a", "jobs/b", "jobs/c"]);
  await page.getByLabel("Sort by").selectOption("Oldest first");
  await lists(page, ["jobs/c", "jobs/a", "jobs/b"]);
  await page.getByLabel(SEARCH).fill("ER-2");
  await lists(page, ["jobs/a", "jobs/b"]);
  await page.getByLabel("Sort by").selectOption("Longest queue");
  await page.getByLabel("Namespace").selectOption("default");
  await lists(page, ["jobs/b", "jobs/a"]);

  const shared = await page.context().newPage();
  await shared.goto(page.url());
  await lists(shared, ["jobs/b", "jobs/a"]);
  const values = ["Name begins with", SEARCH, "Namespace", "Sort by"].map((label) =>
    shared.getByLabel(label).inputValue(),
  );
  assert.deepEqual(await Promise.all(values), ["jobs/", "ER-2", "default", "queue"]);
  await shared.getByLabel("Namespace").selectOption("bulk");
  await shows(main(shared), "No lock matches");
  await link(shared, "Clear the filters").click();
  await shows(rows(shared), "item/100");
  assert.equal(await shared.getByLabel("Name begins with").inputValue(), "");
});

browserTest("one search finds words of a name, a holder or a waiter", async (page) => {
  await page.goto("/ui/locks");
  await page.getByLabel(SEARCH).fill("Worker-4");
  await lists(page, ["jobs/b"]);
  await shows(rows(page), "worker-2", "Waiting worker-4");
  await page.getByLabel(SEARCH).fill("LOADER m/159");
  await lists(page, ["item/159"]);

  await page.goto("/ui/waits");
  await page.getByLabel(SEARCH).fill("WORKER-3");
  await lists(page, ["jobs/a", "jobs/b"]);
  await page.goto("/ui/locks?owner=worker-1");
  await lists(page, ["jobs/c"]);
  assert.equal(await page.getByLabel("Owner contains").inputValue(), "worker-1");
});

browserTest("a long list has pages, which the history and a reload keep", async (page) => {
  await page.goto("/ui/locks?namespace=bulk");
  await lists(page, bulk.slice(0, 50));
  await link(page, "Next page").click();
  await lists(page, bulk.slice(50));
  await page.reload();
  await link(page, "item/155").click();
  await shows(card(page, "Holder"), "loader");
  await page.goBack();
  await lists(page, bulk.slice(50));
  await link(page, "First page").click();
  await lists(page, bulk.slice(0, 50));
});

browserTest("a refresh shows changes, and keeps the focus in a row that moves", async (page) => {
  await page.goto("/ui/locks?prefix=jobs/&sort=queue");
  await lists(page, ["jobs/b", "jobs/a"]);
  for (const [focused, name, owners, order] of [
    ["jobs/a", "jobs/a", ["worker-5", "worker-6"], ["jobs/a", "jobs/b"]],
    ["jobs/a", "jobs/b", ["worker-7", "worker-8"], ["jobs/b", "jobs/a"]],
  ]) {
    await link(page, focused).focus();
    for (const owner of owners) {
      await service.enqueue(name, owner);
    }
    await lists(page, order);
    await hasFocus(link(page, focused));
  }
});

browserTest("the keyboard alone finds a lock and breaks it", async (page) => {
  await service.acquire("stuck", "worker-9");
  await page.goto("/ui");
  await shows(main(page), "Healthy");
  await page.keyboard.press("Tab");
  await hasFocus(link(page, "Skip to the content"));
  await page.keyboard.press("Enter");
  await hasFocus(page.getByRole("heading", { name: "Overview" }));

  await page.keyboard.press("/");
  await hasFocus(page.getByLabel(SEARCH));
  await page.keyboard.type("tuc");
  await lists(page, ["stuck"]);
  await tabTo(page, link(page, "stuck"));
  await page.keyboard.press("Enter");
  await hasFocus(page.getByRole("heading", { name: "stuck" }));

  const opener = page.getByRole("button", { name: "Break lock…" });
  await tabTo(page, opener);
  await page.keyboard.press("Enter");
  await hasFocus(page.getByLabel("Reason"));
  await page.keyboard.press("Escape");
  await hasFocus(opener);
  await page.keyboard.press("Enter");
  await shows(page.getByRole("dialog"), "Takes the lock from worker-9");
  assert.doesNotMatch(await page.getByRole("dialog").innerHTML(), /audit/, "this server has none");
  await page.keyboard.type("see ops/17");
  await page.keyboard.press("Enter");
  await shows(main(page), "Being broken");
  await hasFocus(opener);
});

browserTest("only the open view is polled, and a hidden tab polls nothing", async (page) => {
  await page.goto("/ui");
  await link(page.getByRole("navigation"), "Sessions").click();
  await polls(page, "/v1/sessions/list", 1);
  const paths = recordPaths(page);
  await polls(page, "/v1/sessions/list", 2);
  const expected = ["/v1/sessions/list", "/v1/status", "/v1/activity", "/v1/namespaces/list"];
  assert.deepEqual(
    paths.filter((path) => !expected.includes(path)),
    [],
  );

  // A headless browser never hides a page. A visible one serves as the clock meanwhile.
  const setHidden = (value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new window.Event("visibilitychange"));
  };
  await page.evaluate(setHidden, true);
  const visible = await page.context().newPage();
  await visible.goto("/ui/sessions");
  paths.length = 0;
  await polls(visible, "/v1/sessions/list", 3);
  assert.deepEqual(paths, []);
  await service.openSession("latecomer");
  await page.evaluate(setHidden, false);
  await shows(rows(page), "latecomer");
});
