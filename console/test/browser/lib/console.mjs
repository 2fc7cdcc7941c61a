// Declares browser tests, and has the steps that several of them share.
import axe from "axe-core";
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { launchChromium, openProfile, WIDE } from "./chromium.mjs";
import { settings, stopBackgroundWork, until } from "./service.mjs";

const NARROW = { width: 390, height: 844 };

const browser = await launchChromium();
after(() => Promise.all([browser.close(), stopBackgroundWork()]));

/** Collects what must never happen in any test. */
async function watch(context) {
  const problems = [];
  const origins = Object.values(settings.urls ?? [settings.url]);
  context.on("weberror", (event) => problems.push(`exception: ${event.error().stack}`));
  context.on("dialog", (dialog) => problems.push(`script dialog: ${dialog.message()}`));
  context.on("request", (request) => {
    if (!origins.includes(new URL(request.url()).origin)) {
      problems.push(`request to another host: ${request.url()}`);
    }
  });
  await context.exposeFunction("reportViolation", (text) => problems.push(`policy: ${text}`));
  await context.addInitScript(() => {
    document.addEventListener("securitypolicyviolation", (event) => {
      window.reportViolation(`${event.violatedDirective} ${event.blockedURI} ${event.sample}`);
    });
  });
  return problems;
}

/** Declares a test that gets a page in a new profile. */
export function browserTest(name, body) {
  test(name, async () => {
    const context = await openProfile(browser, {
      baseURL: settings.url,
      ignoreHTTPSErrors: settings.selfSigned,
    });
    const problems = await watch(context);
    const page = await context.newPage();
    try {
      await body(page);
      assert.deepEqual(problems, []);
    } catch (error) {
      console.log(`${name}: ${error.stack}\n${problems.join("\n")}\nThe page ${page.url()} shows:`);
      console.log(await page.locator("body").innerText());
      throw error;
    } finally {
      await context.close();
    }
  });
}

/** Waits until the text of the element contains or matches each of `wanted`. */
export async function shows(locator, ...wanted) {
  let narrowed = locator;
  for (const hasText of wanted) {
    narrowed = narrowed.filter({ hasText });
  }
  await narrowed.first().waitFor();
}

export const main = (page) => page.getByRole("main");
export const card = (page, name) => page.getByRole("region", { name, exact: true });
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const link = (scope, name) => scope.getByRole("link", { name, exact: true });
export const rows = (scope) => scope.locator("tbody tr");

export function tile(page, label) {
  const has = page.locator("dt").getByText(label, { exact: true });
  return page.locator(".tile", { has }).locator(".tile-value");
}

/** Waits until the first column of the page's table has exactly these links. */
export async function lists(page, names) {
  const links = rows(page).locator("td:first-child a");
  await until(`the list is ${names}`, async () => `${await links.allInnerTexts()}` === `${names}`);
}

/** Waits for more responses of a path, which proves that this many intervals have passed. */
export async function polls(page, path, count) {
  for (let seen = 0; seen < count; seen++) {
    await page.waitForResponse((response) => new URL(response.url()).pathname === path);
  }
}

/** Returns a list to which the path of each further request of the page is added. */
export function recordPaths(page) {
  const paths = [];
  page.on("request", (request) => paths.push(new URL(request.url()).pathname));
  return paths;
}

export async function logIn(page, identity, path = "/ui") {
  await page.goto(path);
  await page.getByLabel("Token").fill(settings.tokens[identity]);
  await button(page, "Log in").click();
  await shows(page.getByRole("banner"), identity);
}

/** Looks up a key on the page of a central pool. */
export async function findKey(page, key) {
  await page.getByRole("searchbox", { name: "Key" }).fill(key);
  await button(page, "Find").click();
}

/** Gives a reason in the open dialog and confirms it. */
export async function confirm(page, label, reason) {
  await page.getByLabel("Reason").fill(reason);
  await button(page.getByRole("dialog"), label).click();
}

async function accessibilityViolations(page) {
  if (!(await page.evaluate(() => "axe" in window))) {
    await page.evaluate(axe.source);
  }
  const options = { preload: false, resultTypes: ["violations"] };
  const { violations } = await page.evaluate((all) => window.axe.run(all), options);
  return violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
  );
}

/** Returns the long numbers, such as fencing tokens, that wrap or leave their cell or tile. */
function brokenNumbers() {
  const broken = [];
  const texts = document.createTreeWalker(document.body, window.NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const text = texts.currentNode;
    const number = /\b\d{14,16}\b/.exec(text.data);
    if (number) {
      const range = document.createRange();
      range.setStart(text, number.index);
      range.setEnd(text, number.index + number[0].length);
      const [line, next] = range.getClientRects();
      const box = text.parentElement.closest("td, .tile, body").getBoundingClientRect();
      if (next || (line && (line.left < box.left || line.right > box.right))) {
        broken.push(text.data);
      }
    }
  }
  return broken;
}

/**
 * Checks the page's accessibility in light and dark mode, and that it fits a wide and a narrow
 * window. With CONSOLE_SHOTS, it saves a screenshot of all four combinations in that folder.
 */
export async function checkLook(page, name) {
  await page.locator(".loading").first().waitFor({ state: "detached" });
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    for (const [size, viewport] of Object.entries({ narrow: NARROW, wide: WIDE })) {
      await page.setViewportSize(viewport);
      await until(`${name} fits a ${size} window`, () =>
        page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth),
      );
      if (process.env.CONSOLE_SHOTS) {
        const path = join(process.env.CONSOLE_SHOTS, `${name}-${colorScheme}-${size}.png`);
        await page.screenshot({ path, fullPage: true });
      }
      assert.deepEqual(await page.evaluate(brokenNumbers), [], `${name} in a ${size} window`);
    }
    assert.deepEqual(await accessibilityViolations(page), [], `${name} in ${colorScheme} mode`);
  }
}
