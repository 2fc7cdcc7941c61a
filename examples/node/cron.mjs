// Writes one report per day, however many machines start this program.
// usage: node cron.mjs
import { setTimeout } from "node:timers/promises";
import { Client } from "holdfast-client";

async function writeReport({ signal }, period) {
  console.log(`writing the report for ${period}`);
  await setTimeout(2000, undefined, { signal }); // This stands for the real work.
}

const stop = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());

const client = new Client();
try {
  // The other machines wait meanwhile, so that one takes over if the holder fails or dies.
  const options = { per: "day", timeZone: "Europe/London", ttlMs: 5000, signal: stop.signal };
  const { ran } = await client.runOnce("jobs/daily-report", options, writeReport);
  console.log(ran ? "done" : "already done");
} catch (error) {
  console.error(`not done: ${error.message}`);
  process.exitCode = 1;
} finally {
  await client.close();
}
