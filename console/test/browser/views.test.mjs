import assert from "node:assert/strict";
import {
  browserTest,
  card,
  checkLook,
  link,
  lists,
  main,
  rows,
  shows,
  tile,
} from "./lib/console.mjs";
import { control, keepDoing, postJson, Service, settings, until } from "./lib/service.mjs";

const service = new Service();
const namespace = "payments";
await service.call("namespaces/create", {
  name: namespace,
  policy: { protection: "FENCED", lock_delay: "0s", ttl_default: "45s" },
});

// This lock changes hands in every common way, and ends up with a holder and a queue.
await service.release(await service.acquire("ledger/close", "billing-1", { namespace }));
await service.acquire("ledger/close", "billing-2", { namespace, ttl: "1s" });
await service.acquire("ledger/close", "billing-3", { namespace, wait: "20s" });
await service.call("locks/break", {
  namespace,
  resource: "ledger/close",
  reason: "Stuck on a dead disk",
  now: true,
});
const ledger = await service.acquire("ledger/close", "billing-4", {
  namespace,
  metadata: { run: "2041" },
});
await service.enqueue("ledger/close", "billing-5", { namespace });
await service.enqueue("ledger/close", "billing-6", { namespace });

await service.campaign("scheduler", "scheduler-1", "10.0.4.17:8443");
const session = await service.openSession("indexer-1");
for (const shard of [1, 2]) {
  await service.acquire(`shards/${shard}`, "indexer-1", { session_id: session.session_id });
}
await service.enqueue("scheduler", "indexer-1", { session_id: session.session_id });

await service.createLeasedPool("api", 20);
await service.createCentralPool("logins", 3);
await service.take("logins", "bob");
void keepDoing(async () => {
  await service.take("logins", "alice");
  await postJson(`${settings.quotaAgents.eu}/v1/allow`, { pool: "api", cost: 3 });
  await postJson(`${settings.quotaAgents.us}/v1/allow`, { pool: "api", cost: 0.5 });
  await service.release(await service.acquire("orders/42", "checkout-1"));
}, 100);

browserTest("the overview shows health, rates, waits and throttled tenants", async (page) => {
  await page.goto("/ui");
  await shows(main(page), "Healthy");
  await shows(tile(page, "Waiting"), /^3$/);
  await shows(rows(card(page, "Longest waits")).first(), "ledger/close", "billing-4", "billing-5");
  await shows(rows(card(page, "Busiest locks")), "orders/42");
  await shows(rows(card(page, "Throttled tenants")), "anonymous", "Rate limit");
  await shows(card(page, "Rates"), /Grants [1-9]/);
  await shows(card(page, "Latency"), /99th percentile [\d.]+ m?s/);
  await checkLook(page, "overview");
  await link(page, "All waits").click();
  await lists(page, ["ledger/close", "ledger/close", "scheduler"]);
  await checkLook(page, "waits");
});

browserTest("a lock shows its holder, lease, token, queue and hand-overs", async (page) => {
  await page.goto("/ui/locks");
  await shows(rows(page), "ledger/close", "payments", "billing-4");
  await checkLook(page, "locks");
  await link(page, "ledger/close").click();
  await shows(card(page, "Holder"), "billing-4", "anonymous", "2041");
  await shows(tile(page, "Fencing token"), new RegExp(`^${ledger.token}$`));
  await shows(card(page, "Queue"), /billing-5.*billing-6/);
  await shows(
    card(page, "Hand-overs"),
    /Acquired by billing-4.*Taken from billing-3.*Stuck on a dead disk/,
    /Lost by billing-2The lease expired.*Released by billing-1/,
  );
  const lease = await tile(page, "Lease left").innerText();
  assert.match(lease, /^\d+ min/);
  await until(
    "the lease runs down",
    async () => (await tile(page, "Lease left").innerText()) !== lease,
  );
  await checkLook(page, "lock");
  assert.ok(!(await page.content()).includes(ledger.lease.lease_id));
});

browserTest("elections show their leader and its value", async (page) => {
  await page.goto("/ui/elections");
  await lists(page, ["scheduler"]);
  await shows(rows(page), "scheduler-1", "10.0.4.17:8443");
  await checkLook(page, "elections");
  await link(page, "scheduler").click();
  await shows(card(page, "Holder"), "Proclaimed value", "10.0.4.17:8443");
});

browserTest("a session shows its locks and waits, until it ends", async (page) => {
  await page.goto("/ui/sessions");
  await shows(rows(page), session.session_fp, "indexer-1");
  await checkLook(page, "sessions");
  await link(page, session.session_fp).click();
  await lists(card(page, "Locks"), ["shards/1", "shards/2"]);
  await lists(card(page, "Waits"), ["scheduler"]);
  await checkLook(page, "session");

  // A holder links to its session by the fingerprint alone.
  await link(page, "shards/2").click();
  await link(card(page, "Holder"), session.session_fp).click();
  await shows(tile(page, "Locks"), /^2$/);
  assert.ok(!(await page.content()).includes(session.session_id));
  await service.call("sessions/close", { session_id: session.session_id });
  await shows(main(page), "This session is not open");
});

browserTest("an agent shows the processes that hold and wait", async (page) => {
  await page.goto("/ui/agents");
  const holder = await control("lock_behind_agent", "backup", "jobs/backup");
  await shows(rows(page.getByRole("table", { name: "Agents" })), "agent@");
  await shows(card(page, "Gossip members"), "Node", "Agent", "Alive");
  await checkLook(page, "agents");
  await page.getByRole("link", { name: /^agent@/ }).click();
  await shows(rows(card(page, "Processes")), "backup", String(holder), "jobs/backup");
  const waiter = await control("lock_behind_agent", "<i>\u202eשלום", "scheduler");
  await shows(rows(card(page, "Processes")), String(waiter), "scheduler", "<i>U+202Eשלום");
  // A second process that wants the same lock waits outside of the shared session.
  const rival = await control("lock_behind_agent", "restore", "jobs/backup");
  await shows(rows(card(page, "Processes")), "restore", String(rival), "jobs/backup");
  await checkLook(page, "agent");
  await link(page, "jobs/backup").first().click();
  await shows(card(page, "Holder"), `backup (pid ${holder})`, `uid ${process.getuid()}`);
});

browserTest("a leased pool shows each region's share against its demand", async (page) => {
  await page.goto("/ui/quota");
  await lists(page, ["api", "logins"]);
  await shows(rows(page), "logins", "Central, per key", "3 per hour");
  await checkLook(page, "quota");
  await link(page, "api").click();
  const shares = card(page, "Shares against demand");
  await shows(
    shares.locator("figcaption"),
    /eu [1-9]/,
    /us [1-9]/,
    /Total demand [1-9]/,
    "Limit 20",
  );
  await shows(rows(shares), "eu", "1 agent");
  await shows(rows(card(page, "Refusals by cause")), "Out of tokens");
  await shows(card(page, "Busiest agents"), /edge-eu.*edge-us/);
  await checkLook(page, "leased-pool");
});

browserTest("a central pool shows its refusals and its busiest keys", async (page) => {
  await page.goto("/ui/central-pool?name=logins");
  await shows(rows(card(page, "Busiest keys")).first(), "alice");
  await shows(rows(card(page, "Refusals by cause")), "Out of tokens");
  await shows(tile(page, "Active keys"), /^2$/);
  await shows(card(page, "Requests"), /Refused [\d.]*[1-9]/);
  await checkLook(page, "central-pool");
});

browserTest("a namespace shows its policy, and a change of it", async (page) => {
  await page.goto("/ui/namespaces");
  await link(page, namespace).click();
  await shows(card(page, "Policy of payments"), "Fenced", "Default TTL45 s");
  await checkLook(page, "namespaces");
  await service.call("namespaces/set", { name: namespace, policy: { ttl_default: "90s" } });
  await shows(card(page, "Policy of payments"), "Default TTL1 min 30 s");
  await link(page, "Its locks").click();
  await lists(page, ["ledger/close"]);
});
