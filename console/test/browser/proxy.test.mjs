import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  confirm,
  link,
  lists,
  logIn,
  main,
  polls,
  recordPaths,
  shows,
} from "./lib/console.mjs";
import { Service, settings } from "./lib/service.mjs";

// The proxy serves the same cluster below both of these paths.
const [PREFIX, OTHER_PREFIX] = settings.prefixes;

const service = new Service(settings.direct);
await service.acquire("tenants/acme/export", "worker-1");

browserTest("a link, a login, an action and a logout work below a path", async (page) => {
  const paths = recordPaths(page);
  await logIn(page, "root", `${PREFIX}/ui/locks/?contains=ACME`);
  await lists(page, ["tenants/acme/export"]);
  await link(page, "tenants/acme/export").click();
  await page.reload();
  await shows(card(page, "Holder"), "worker-1");
  await button(page, "Break lock…").click();
  await shows(page.getByRole("dialog"), "from worker-1");
  await confirm(page, "Break lock", "It hangs");
  await shows(main(page), "Reason: It hangs");
  assert.deepEqual(
    (await page.context().cookies()).map(({ path, secure }) => [path, secure]),
    [[`${PREFIX}/v1`, true]],
  );

  const other = await page.context().newPage();
  await logIn(other, "viewer", `${OTHER_PREFIX}/ui`);
  await button(other, "Log out").click();
  await button(other, "Log in").waitFor();
  await page.reload();
  await shows(page.getByRole("banner"), "root");
  await button(page, "Log out").click();
  await button(page, "Log in").waitFor();
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
  assert.deepEqual(
    paths.filter((path) => !path.startsWith(`${PREFIX}/`)),
    [],
  );
});

browserTest("the overview keeps an alarm that only one of the nodes reports", async (page) => {
  await logIn(page, "root", `${PREFIX}/ui`);
  await shows(card(page, "Servers at this address"), "n0, n1, n2");
  await shows(main(page), "Healthy");

  // The console does not know this code, as with an alarm of a later release.
  const alarm = { code: "NEW_ALARM", subject: "", message: "it is new", next_step: "look at it" };
  await page.route("**/v1/status", async (route) => {
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: json.node.name === "n1" ? { ...json, alarms: [alarm] } : json });
  });
  const alarms = page.getByRole("list", { name: "Alarms" });
  await shows(alarms, "It is new", "NEW_ALARM at n1", "Look at it");
  for (let responses = 0; responses < 4; responses++) {
    await polls(page, `${PREFIX}/v1/status`, 1);
    assert.equal(await alarms.count(), 1);
    assert.equal(await page.getByText("Healthy.").count(), 0);
  }
  await page.unrouteAll({ behavior: "wait" });
  await shows(main(page), "Healthy");
});
