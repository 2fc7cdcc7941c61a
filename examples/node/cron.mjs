// Writes one report per day, however many machines start this program.
// usage: node cron.mjs SHARED_DIRECTORY
import { existsSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { Client } from "holdfast-client";

const day = new Date().toISOString().slice(0, 10);
const report = join(process.argv[2] ?? ".", `report-${day}.txt`);

async function writeReport({ token, signal, check }) {
  // The lock only keeps runs from overlapping. This record keeps a later run from repeating one.
  if (existsSync(report)) return "already done";
  console.log(`writing ${report}`);
  await setTimeout(2000, undefined, { signal }); // This stands for the real work.
  const draft = `${report}.${token}`;
  await writeFile(draft, `written with token ${token}\n`, { flush: true });
  check();
  await rename(draft, report);
  return "done";
}

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());

const client = new Client();
try {
  // The other machines wait instead of leaving, so that one takes over if the holder dies.
  const options = { ttlMs: 5000, waitMs: 600_000, signal: stop.signal };
  console.log(await client.withLock("jobs/daily-report", options, writeReport));
} catch (error) {
  console.error(`not done: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client.close();
}
