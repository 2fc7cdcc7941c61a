// usage: node compare.mjs URL URL
// Pairs of acquire and release that 64 clients of node-redlock make at each, in turns.
import Redis from "ioredis";
import Redlock from "redlock";

const MILLIS = 1500;

async function measure(clients) {
  const times = [];
  const end = performance.now() + MILLIS;
  await Promise.all(clients.map(async (client, number) => {
    for (let from = performance.now(); from < end; from = performance.now()) {
      await (await client.acquire([`compare/${number}`], 30000)).release();
      times.push(performance.now() - from);
    }
  }));
  const p99 = times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)];
  return `${Math.round(times.length * 1000 / MILLIS)} pairs/s, p99 ${p99.toFixed(1)} ms`;
}

const sides = process.argv.slice(2).map((url) => Array.from({ length: 64 }, () => new Redlock([new Redis(url)])));
for (let round = 0; round <= 7; round++) {
  const row = [];
  for (const clients of sides) row.push(await measure(clients));
  if (round > 0) console.log(row.join("  |  "));
}
process.exit();
