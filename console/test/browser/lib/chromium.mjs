import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { chromium } from "playwright-core";
import { DEADLINE_MS } from "./service.mjs";

export const WIDE = { width: 1440, height: 900 };

export function launchChromium() {
  const executablePath = process.env.PATH.split(delimiter)
    .flatMap((folder) => ["chromium", "chromium-browser"].map((name) => join(folder, name)))
    .find(existsSync);
  assert.ok(executablePath, "the browser tests need chromium on the PATH");
  const args = ["--disable-gpu", "--disable-quic", "--disable-background-networking"];
  return chromium.launch({ executablePath, args });
}

/** Replaces only the bodies of the files that the page loads, so the real headers still apply. */
function serveFrom(context, folder) {
  return context.route(/\/ui\/(console\.js|console\.css|icon\.svg)$/, async (route) => {
    const file = join(folder, basename(new URL(route.request().url()).pathname));
    const body = readFileSync(file);
    try {
      const response = await route.fetch({ maxRetries: 1 });
      const headers = { ...response.headers(), "content-length": String(body.length) };
      delete headers["content-encoding"];
      await route.fulfill({ status: response.status(), headers, body });
    } catch {
      // The server is away, or the page has been closed.
      await route.abort().catch(() => undefined);
    }
  });
}

/** Opens a browser profile without cookies or storage. */
export async function openProfile(browser, options = {}) {
  const context = await browser.newContext({ viewport: WIDE, ...options });
  context.setDefaultTimeout(DEADLINE_MS);
  if (process.env.CONSOLE_DIST) {
    await serveFrom(context, process.env.CONSOLE_DIST);
  }
  return context;
}
