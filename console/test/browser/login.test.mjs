import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  link,
  lists,
  logIn,
  main,
  polls,
  recordPaths,
  rows,
  shows,
} from "./lib/console.mjs";
import { audited, auditLines, control, Service, settings } from "./lib/service.mjs";

const service = new Service();
await service.call("namespaces/create", { name: "payments" });
for (const name of ["orders/1", "secret/1", "stock/1"]) {
  await service.runJob(name, "worker-1", "v1");
  await service.acquire(name, "worker-1");
  await service.createCentralPool(`${name}-pool`, 5);
}
await service.acquire("ledger", "worker-2", { namespace: "payments" });

const denialsOf = (principal) =>
  auditLines().filter((line) => line.kind === "denied" && line.principal === principal);

/** Visits each view of the navigation, and waits until it has loaded. */
async function visitAll(page) {
  for (const entry of await page.getByRole("navigation").getByRole("link").all()) {
    await entry.click();
    await page.locator(".loading").first().waitFor({ state: "detached" });
    assert.doesNotMatch(await main(page).innerText(), /You may not see this/);
  }
}

browserTest("a login leads to the linked page, and no script can read the token", async (page) => {
  const urls = [];
  page.on("request", (request) => urls.push(request.url()));
  await page.goto("/ui/lock?name=orders/1");
  await page.getByLabel("Token").fill("not-the-token-of-anybody");
  await page.keyboard.press("Enter");
  await shows(page.getByRole("alert"), "does not accept this token");
  await checkLook(page, "login");
  await page.getByLabel("Token").fill(settings.tokens.root);
  await page.keyboard.press("Enter");
  await shows(card(page, "Holder"), "worker-1");

  const readable = await page.evaluate(() => [
    { ...localStorage },
    { ...sessionStorage },
    document.cookie,
  ]);
  assert.deepEqual(readable.slice(1), [{}, ""]);
  const cookies = await page.context().cookies();
  assert.deepEqual(
    cookies.map(({ httpOnly, sameSite }) => [httpOnly, sameSite]),
    [[true, "Strict"]],
  );
  const everything = JSON.stringify([readable, cookies, urls, await page.content()]);
  assert.ok(!everything.includes(settings.tokens.root));
  // The cookie alone, as another site could make the browser send it, gives no access.
  assert.equal(await page.evaluate(async () => (await fetch("/v1/status")).status), 401);
});

browserTest("a login survives a reload and a restart, and a logout ends all tabs", async (page) => {
  await logIn(page, "root", "/ui/locks");
  await control("restart");
  await page.reload();
  await shows(rows(page), "secret/1");
  const other = await page.context().newPage();
  await other.goto("/ui/locks");
  await shows(rows(other), "secret/1");

  await button(page, "Log out").click();
  await button(page, "Log in").waitFor();
  await button(other, "Log in").waitFor();
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
});

browserTest("a login that the server rejects ends all polling", async (page) => {
  await logIn(page, "root");
  await page.context().clearCookies();
  await shows(page.getByRole("alert"), "Your login is no longer valid");
  // Another tab, which is kept logged in by a header, serves as the clock.
  const clock = await page.context().newPage();
  await clock.setExtraHTTPHeaders(service.headers);
  await clock.goto("/ui");
  const paths = recordPaths(page);
  await polls(clock, "/v1/status", 4);
  assert.deepEqual(paths, []);
});

browserTest("a reader sees everything, but no action", async (page) => {
  await logIn(page, "viewer");
  await visitAll(page);
  for (const [path, text] of [
    ["/ui/lock?name=secret/1", "worker-1"],
    ["/ui/central-pool?name=secret/1-pool", "Active keys"],
  ]) {
    await page.goto(path);
    await shows(main(page), text);
    assert.equal(
      await main(page)
        .getByRole("button", { name: /^(?!Find$)/ })
        .count(),
      0,
    );
  }
  assert.deepEqual(denialsOf("viewer"), []);
});

browserTest(
  "an identity with `allow` sees only its names, and is denied only once",
  async (page) => {
    await logIn(page, "billing", "/ui/locks");
    await lists(page, ["orders/1", "stock/1"]);
    await shows(main(page), "names that begin with orders/, stock/");
    await link(page, "Quota").click();
    await lists(page, ["orders/1-pool", "stock/1-pool"]);
    await link(page, "Jobs").click();
    await lists(page, ["orders/1", "stock/1"]);
    await visitAll(page);

    await page.goto("/ui/lock?name=secret/1");
    await shows(main(page), "You may not see this");
    await audited({ kind: "denied", principal: "billing" });
    await polls(page, "/v1/status", 1);
    assert.equal(denialsOf("billing").length, 1);
  },
);

browserTest("an administrator of one namespace sees and may break only its locks", async (page) => {
  await logIn(page, "payments-admin");
  await visitAll(page);
  await link(page, "Locks").click();
  await lists(page, ["ledger"]);
  await link(page, "ledger").click();
  await button(page, "Break lock…").waitFor();
  assert.deepEqual(denialsOf("payments-admin"), []);
});
