import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  browserTest,
  button,
  checkLook,
  link,
  logIn,
  main,
  polls,
  recordPaths,
  rows,
  shows,
} from "./lib/console.mjs";
import { auditLines, Service, settings, until } from "./lib/service.mjs";

const VIEW = "/ui/identities";
const service = new Service();

const tokenOf = (name) => `token-of-${name}-0123456789abcdef`;
const idOf = (token) => createHash("sha256").update(token).digest("hex").slice(0, 12);
const rowOf = (page, name) => rows(page).filter({ has: page.getByText(name, { exact: true }) });

function add(name, rights = {}) {
  settings.tokens[name] = tokenOf(name);
  return service.call("identities/add", { name, token: tokenOf(name), ...rights });
}

function listsNames(page, names) {
  const cells = rows(page).locator("td:first-child bdi");
  return until(`the list is ${names}`, async () => `${await cells.allInnerTexts()}` === `${names}`);
}

/** Fails the matching requests as a server would, and returns a function that ends this. */
async function failRequests(page, pattern, status, reason, detail) {
  await page.route(pattern, (route) => route.fulfill({ status, json: { reason, detail } }));
  return () => page.unroute(pattern);
}

browserTest("with an empty log, the list has the file's identities and advice", async (page) => {
  await logIn(page, "root");
  await link(page, "Identities").click();
  await shows(main(page), "holdfast identity add", "4 identities");
  await shows(rowOf(page, "root"), "File", "Administrator", idOf(settings.tokens.root));
  await checkLook(page, "identities-empty");
});

browserTest("the list follows changes, and shows removed identities on request", async (page) => {
  await service.call("namespaces/create", { name: "payments" });
  await logIn(page, "root", VIEW);
  const allow = [{ prefix: "carts/", may_lock: true }, { prefix: "stock/" }];
  await add("checkout", { namespaces: ["payments"], allow });
  await service.call("identities/add-token", { name: "checkout", token: tokenOf("second") });
  const [first, second] = ["checkout", "second"].map(tokenOf).map(idOf);
  const row = rowOf(page, "checkout");
  await shows(row, "Log", "User", "payments", "carts/ stock/ read only", `${first} added`, second);
  assert.doesNotMatch(await main(page).innerText(), /holdfast identity add/);

  await add("scanner", { role: "READER" });
  await service.call("identities/revoke-token", {
    name: "scanner",
    token_id: idOf(tokenOf("scanner")),
  });
  await add("retired");
  await shows(rowOf(page, "scanner"), "Reader", "All namespaces", "No token");
  await rowOf(page, "retired").waitFor();
  await service.call("identities/remove", { name: "retired" });
  await rowOf(page, "retired").waitFor({ state: "detached" });
  await page.getByLabel("Removed identities").selectOption("Show");
  await shows(rowOf(page, "retired"), "Removed");
  assert.doesNotMatch(await rowOf(page, "retired").innerText(), /All names|No token/);
  await checkLook(page, "identities");

  await service.call("identities/revoke-token", { name: "checkout", token_id: first });
  await row.getByText(first).waitFor({ state: "detached" });
  await page.getByLabel("Name begins with").fill("r");
  await listsNames(page, ["root", "retired"]);
  await page.getByLabel("Name begins with").fill("Nobody ü");
  await shows(main(page), "No identity matches");
});

browserTest("a long list has pages, which keep the filter", async (page) => {
  const names = Array.from({ length: 60 }, (_, number) => `app-${100 + number}`);
  await Promise.all(names.map((name) => add(name)));
  await logIn(page, "root", `${VIEW}?prefix=app-`);
  await listsNames(page, names.slice(0, 50));
  await link(page, "Next page").click();
  await page.reload();
  await listsNames(page, names.slice(50));
  assert.equal(await link(page, "Next page").count(), 0);
});

for (const name of ["viewer", "billing", "payments-admin"]) {
  browserTest(`${name} gets an explanation, no link and no denial`, async (page) => {
    const paths = recordPaths(page);
    await logIn(page, name, VIEW);
    await shows(main(page), "Only an administrator of all namespaces");
    await polls(page, "/v1/status", 1);
    assert.equal(await link(page, "Identities").count(), 0);
    assert.ok(!paths.includes("/v1/identities"));
    assert.ok(!auditLines().some((line) => line.kind === "denied" && line.principal === name));
  });
}

browserTest(
  "a node that cannot check a token neither rejects it nor ends a login",
  async (page) => {
    const cutOff = () =>
      failRequests(page, /\/v1\/|\/ui\/login/, 503, "UNAVAILABLE", "this node has not caught up");
    await add("operator", { role: "ADMIN" });
    await page.goto(VIEW);
    await page.getByLabel("Token").fill(tokenOf("operator"));
    let recover = await cutOff();
    await button(page, "Log in").click();
    await shows(page.getByRole("alert"), "could not be checked", "has not caught up");
    await recover();

    await logIn(page, "operator", VIEW);
    await rowOf(page, "root").waitFor();
    recover = await cutOff();
    await shows(page.getByRole("alert"), "out of date", "has not caught up");
    await rowOf(page, "root").waitFor();
    await page.reload();
    await shows(main(page), "Connecting", "keeps trying");
    await recover();
    await rowOf(page, "root").waitFor();

    await service.call("identities/remove", { name: "operator" });
    await shows(page.getByRole("alert"), "Your login is no longer valid");
  },
);
