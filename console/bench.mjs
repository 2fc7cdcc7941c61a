// The browser's side of bench/console_figures.py, which starts the server and explains the figures.
import { readFileSync } from "node:fs";
import http from "node:http";
import { setTimeout } from "node:timers/promises";
import { launchChromium, openProfile } from "./test/browser/lib/chromium.mjs";
import { Service, settings, stopBackgroundWork } from "./test/browser/lib/service.mjs";

const { url, pid, locks, seconds, ticksPerSecond } = settings;
const CONSOLES = 10;
const ROUNDS = 9;
const service = new Service();

/** Sends a request over a connection that stays open, as a browser's does. */
function send(agent, target, headers, body) {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? "GET" : "POST";
    const request = http.request(target, { agent, method, headers }, (response) => {
      const failure = new Error(`${target}: status ${response.statusCode}`);
      response
        .resume()
        .on("end", () => (response.statusCode === 200 ? resolve() : reject(failure)));
    });
    request.on("error", reject).end(body);
  });
}

async function populate() {
  const policy = { ttl_max: "3600s", holds_per_tenant: 2 * locks };
  await service.call("namespaces/set", { name: "default", policy });
  const agent = new http.Agent({ keepAlive: true });
  const headers = { ...service.headers, "Content-Type": "application/json" };
  let next = 0;
  const load = async () => {
    while (next < locks) {
      const lock = { resource: `orders/${next}`, owner: `worker-${next++ % 500}`, ttl: "3600s" };
      await send(agent, `${url}/v1/locks/acquire`, headers, JSON.stringify(lock));
    }
  };
  await Promise.all(Array.from({ length: 64 }, load));
  agent.destroy();

  let session;
  for (let number = 0; number < 100; number++) {
    session = await service.openSession(
      `${number % 5 ? "indexer" : "agent@host"}-${number}`,
      "3600s",
    );
    await service.acquire(`shards/${number}`, "indexer", { session_id: session.session_id });
    await service.enqueue(`orders/${number % 20}`, `waiter-${number}`);
  }
  await service.campaign("scheduler", "scheduler-1", "10.0.4.17:8443");
  await service.createLeasedPool("api", 100);
  await service.createCentralPool("logins", 100);
  // This lock is the last by name, so a search for its owner examines all others first.
  await service.acquire("zz/needle", "needle", { ttl: "3600s" });
  return session.session_fp;
}

/** Waits in the page itself, because Playwright's own polling is too coarse to be timed. */
function appears(page, text) {
  return page.evaluate(async (wanted) => {
    while (!document.querySelector("tbody")?.textContent.includes(wanted)) {
      await new Promise((resolve) => window.requestAnimationFrame(resolve));
    }
  }, text);
}

async function time(label, prepare, act) {
  const times = [];
  for (let round = 0; round < ROUNDS; round++) {
    await prepare(round);
    const started = performance.now();
    await act(round);
    times.push(Math.round(performance.now() - started));
  }
  times.sort((a, b) => a - b);
  console.log(`${label}: median ${times[ROUNDS >> 1]} ms, slowest ${times.at(-1)} ms`);
}

async function measureLatencies(page) {
  const openList = async () => {
    // The filter by owner appears only if the address names it.
    await page.goto("/ui/locks?owner=", { waitUntil: "commit" });
    await appears(page, "orders/0");
  };
  const search = (label, text, result) => async () => {
    await page.getByLabel(label).fill(text);
    await appears(page, result);
  };
  const name = `orders/${locks - 1}`;
  await time("First page", () => page.goto("about:blank"), openList);
  await time("Search by prefix", openList, search("Name begins with", name, name));
  await time("Search by owner", openList, search("Owner contains", "needle", "zz/needle"));
  await time(
    "Search for a word",
    openList,
    search("Name, holder or waiter", "NEEDLE", "zz/needle"),
  );
  // Each change comes right after a refresh has shown the one before, which is the worst moment.
  await openList();
  await time(
    "A change",
    () => undefined,
    async (round) => {
      await service.acquire(`new/${round}`, "newcomer");
      await appears(page, `new/${round}`);
    },
  );
}

/** Opens the pages, and returns the requests that they send in `seconds` once they have loaded. */
async function record(context, paths) {
  const pages = [];
  for (const path of paths) {
    pages.push(await context.newPage());
    await pages.at(-1).goto(path);
    await pages.at(-1).locator(".loaded").first().waitFor();
  }
  const pending = [];
  const started = performance.now();
  const note = (request) => {
    const at = performance.now() - started;
    pending.push(request.allHeaders().then((headers) => ({ at, target: request.url(), headers })));
  };
  context.on("request", note);
  await setTimeout(seconds * 1000);
  context.off("request", note);
  const requests = await Promise.all(pending);
  await Promise.all(pages.map((page) => page.close()));
  return requests;
}

function cpuSeconds() {
  // The user and system times are the 12th and 13th fields after the program's name.
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ");
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

/** Sends the requests at their recorded times, and returns the server's percentage of a core. */
async function replay(requests) {
  const agent = new http.Agent({ keepAlive: true });
  const before = cpuSeconds();
  const sent = requests.map(async ({ at, target, headers }) => {
    await setTimeout(at);
    await send(agent, target, headers);
  });
  await Promise.all([setTimeout(seconds * 1000), ...sent]);
  agent.destroy();
  return (100 * (cpuSeconds() - before)) / seconds;
}

/** Replays the requests while one client acquires locks in a loop, and describes its latency. */
async function acquireLatencyDuring(requests) {
  const agent = new http.Agent({ keepAlive: true });
  const headers = { ...service.headers, "Content-Type": "application/json" };
  const replayed = replay(requests);
  const times = [];
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    const body = JSON.stringify({ resource: `zz/probe-${times.length % 5000}`, ttl: "1s" });
    const started = performance.now();
    await send(agent, `${url}/v1/locks/acquire`, headers, body);
    times.push(performance.now() - started);
  }
  await replayed;
  agent.destroy();
  times.sort((a, b) => a - b);
  const at = (fraction) => times[Math.floor(fraction * times.length)].toFixed(2);
  return `an acquire takes ${at(0.5)} ms at p50 and ${at(0.99)} ms at p99`;
}

/** Ten consoles with the same view do not poll at the same moments. */
function multiply(requests) {
  return Array.from({ length: CONSOLES }, (_, copy) =>
    requests.map((request) => ({ ...request, at: (request.at + copy * 75) % (seconds * 1000) })),
  ).flat();
}

const fingerprint = await populate();
console.log(`${(await service.call("status")).holds} locks are held.`);

const browser = await launchChromium();
const context = await openProfile(browser, { baseURL: url });
const page = await context.newPage();
await page.goto("/ui");
await page.getByLabel("Token").fill(settings.tokens.root);
await page.keyboard.press("Enter");
await page.getByRole("navigation").waitFor();
await measureLatencies(page);
await page.close();

const views = [
  "",
  "locks",
  "locks?sort=age",
  "lock?name=orders/1",
  "waits",
  "elections",
  "sessions",
];
views.push(`session?fp=${fingerprint}`, "agents", "quota");
const recordings = {
  "Ten different views": await record(
    context,
    views.map((view) => `/ui/${view}`),
  ),
  "Ten searches by owner": multiply(await record(context, ["/ui/locks?owner=needle"])),
};
await browser.close();

const idle = await replay([]);
console.log(`Idle: ${idle.toFixed(1)}% of a core`);
for (const [label, requests] of Object.entries(recordings)) {
  const share = ((await replay(requests)) - idle).toFixed(1);
  const rate = (requests.length / seconds).toFixed(0);
  console.log(`${label}: ${rate} requests/s cost ${share}% of a core above idle`);
}
for (const [label, requests] of Object.entries({ "No console": [], ...recordings })) {
  console.log(`${label}: ${await acquireLatencyDuring(requests)}`);
}
stopBackgroundWork();
