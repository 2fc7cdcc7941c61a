// The console of a cluster behind a load balancer. tests/e2e/deployed starts it.
import assert from "node:assert/strict";
import { browserTest, card, link, logIn, main, recordPaths } from "./lib/console.mjs";
import { rows, shows, tile } from "./lib/console.mjs";
import { control, settings, until } from "./lib/service.mjs";

browserTest(`the console works at ${settings.url}${settings.page}`, async (page) => {
  // The test's own CA has signed the certificate.
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("Security.setIgnoreCertificateErrors", { ignore: true });
  const paths = recordPaths(page);
  await logIn(page, "admin", settings.page);
  await shows(tile(page, "Leader"), /node\d/);
  await shows(rows(card(page, "Nodes")), "Leader");

  if (settings.staysOpen) {
    if (!(await control("wait_for_fault"))) {
      return; // The round has ended early, and reports why.
    }
    await until("the page shows the new leader without a reload", async () =>
      (await tile(page, "Leader").innerText()).includes(await control("leader")),
    );
  }

  await link(page, "Locks").click();
  await rows(page).getByRole("link").first().click();
  await shows(main(page), "Holder");
  await page.reload();
  await shows(main(page), "Holder");
  const prefix = settings.page.replace(/ui$/, "");
  const outside = paths.filter((path) => !path.startsWith(prefix));
  assert.deepEqual(outside, []);
});
