// Does periodic work in only one of the processes that run this program.
// usage: node leader.mjs NAME
import { setTimeout } from "node:timers/promises";
import { Client } from "holdfast-client";

const name = process.argv[2] ?? `process ${process.pid}`;

async function runTerm({ token, signal }) {
  console.log(`${name} leads with token ${token}`);
  try {
    for (;;) {
      await setTimeout(1000, undefined, { signal });
      signal.throwIfAborted(); // The process may have been paused while it waited.
      console.log(`${name} schedules the jobs`);
    }
  } finally {
    console.log(`${name} no longer leads`);
  }
}

const stop = new AbortController();
for (const event of ["SIGINT", "SIGTERM"]) process.once(event, () => stop.abort());

const client = new Client();
try {
  await client.lead("scheduler", { value: name, ttlMs: 5000, signal: stop.signal }, runTerm);
} finally {
  await client.close();
}
