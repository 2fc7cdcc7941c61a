// Shared locks and semaphores: their holders, the waiter that blocks a queue, and breaks.
import assert from "node:assert/strict";
import {
  browserTest,
  button,
  card,
  checkLook,
  confirm,
  link,
  lists,
  logIn,
  main,
  rows,
  shows,
  tile,
} from "./lib/console.mjs";
import { audited, Service } from "./lib/service.mjs";

const service = new Service();
const namespace = "shop";
const reader = { namespace, shared: true };
const gpu = { namespace, limit: 4 };
const policy = { protection: "FENCED", lock_delay: "600s", holders_per_resource: 500 };
await service.call("namespaces/create", { name: namespace, policy });

const dialog = (page) => page.getByRole("dialog");
const holders = (page) => rows(card(page, "Holders"));
const pageOf = (name) => `/ui/lock?namespace=${namespace}&name=${name}`;
const breakButton = (page, { token }) => button(page, `Break the holder of token ${token}`);

browserTest("lists and pages show holders, permits, and who blocks the queue", async (page) => {
  const session = { namespace, owner: "reports@batch-1", ttl: "600s" };
  const { session_id } = (await service.call("sessions/open", session)).opened;
  await service.release(await service.acquire("db/schema", "migrate@deploy-6", { namespace }));
  await service.acquire("db/schema", "api@web-1", reader);
  await service.acquire("db/schema", "reports@batch-1", { ...reader, session_id });
  await service.acquire("db/schema", "reports@batch-1", { ...reader, session_id });
  await service.enqueue("db/schema", "migrate@deploy-7", { namespace });
  await service.enqueue("db/schema", "api@web-2", reader);
  await service.acquire("gpus", "train@gpu-1", { ...gpu, metadata: { model: "ranking" } });
  await service.release(await service.acquire("gpus", "eval@gpu-2", gpu));
  const second = await service.acquire("gpus", "train@gpu-2", gpu);
  await service.acquire("gpus", "render@gpu-3", gpu);
  await service.enqueue("gpus", "finetune@gpu-4", { ...gpu, permits: 2 });
  await service.enqueue("gpus", "eval@gpu-2", gpu);
  await service.acquire("jobs/nightly", "cron@batch-2", { namespace });

  await logIn(page, "root", "/ui/locks");
  await shows(rows(page), "gpus", "Shared 3 holders, 3 of 4 permits", "train@gpu-1 in slot 0");
  await checkLook(page, "shared-locks");
  await link(page, "gpus").click();
  await shows(tile(page, "Permits in use"), "3 of 4");
  await shows(main(page), "finetune@gpu-4 blocks the queue. It needs 2 permits, but 3 of 4 are");
  const cells = await holders(page).nth(1).getByRole("cell").allInnerTexts();
  assert.deepEqual(cells.slice(1, 5), ["1", "1", "4", second.token]);
  await shows(card(page, "Hand-overs"), /Released by eval@gpu-2\s*1 shared holder remained/);
  await checkLook(page, "semaphore");

  await page.goto(pageOf("db/schema"));
  await shows(main(page), "migrate@deploy-7 blocks the queue", "for 3 shared holders to leave");
  await shows(rows(card(page, "Queue")).first(), "Exclusive", "Blocks the queue");
  await shows(rows(card(page, "Queue")).last(), "api@web-2", "Shared");
  await checkLook(page, "readers");
  await holders(page).last().getByRole("link").click();
  await lists(page, ["db/schema", "db/schema"]);

  await page.goto("/ui/waits");
  await shows(rows(page), "migrate@deploy-7", "3 holders", "Exclusive");
  await shows(rows(page), "finetune@gpu-4", "Shared", "2 permits, limit 4");
  await checkLook(page, "shared-waits");
  await page.goto(`/ui/namespaces?name=${namespace}`);
  await shows(main(page), /Shared holders of each lock\s*500/);
  await shows(main(page), /Share of pools, keys and plans\s*25%/);
});

browserTest("an expired hold keeps its permit, and a reader sees no actions", async (page) => {
  await service.acquire("ports", "crashed", { namespace, limit: 2, ttl: "1s" });
  await service.acquire("ports", "alive", { namespace, limit: 2 });
  await logIn(page, "viewer", pageOf("ports"));
  await shows(tile(page, "Holds in lock-delay"), "1");
  await shows(tile(page, "Permits in use"), "2 of 2");
  assert.equal(await holders(page).count(), 1);
  assert.equal(await main(page).getByRole("button").count(), 0);
  await page.goto("/ui/locks?prefix=ports");
  await shows(rows(page), "1 holder, 2 of 2 permits", "1 earlier hold in lock-delay");
});

browserTest("holders beyond the first 100 are on the next page", async (page) => {
  for (let number = 1; number <= 102; number++) {
    await service.acquire("catalog", `reader-${number}`, reader);
  }
  await logIn(page, "root", pageOf("catalog"));
  await shows(card(page, "Holders"), "100 holders on this page");
  await link(page, "Next page").click();
  await shows(holders(page).first(), "reader-101");
  assert.equal(await holders(page).count(), 2);
  await button(page, "Break all holders…").click();
  await shows(dialog(page), "from 102 shared holders", "reader-100", "and 2 more");
});

browserTest("one holder is broken, which is unsafe unless it has a slot", async (page) => {
  const slotted = await service.acquire("seats", "slotted", gpu);
  const plain = await service.acquire("seats", "<img src=x>\u202e", reader);
  await service.acquire("seats", "bystander", gpu);
  await logIn(page, "root", pageOf("seats"));
  await breakButton(page, plain).click();
  await page.getByLabel("End the lease immediately (unsafe without a slot)").check();
  await shows(dialog(page), "from <img src=x>U+202E", "has no slot", "to 2 other holders");
  await checkLook(page, "break-holder");
  await confirm(page, "Break holder", "The host is off");
  await shows(tile(page, "Holders"), "2");
  await audited({ outcome: "ENDED_NOW", resource: "seats", reason: "The host is off" });

  await breakButton(page, slotted).click();
  await page.getByLabel("End the lease immediately", { exact: true }).waitFor();
  await shows(dialog(page), "Takes slot 0 from slotted");
  await confirm(page, "Break holder", "It hangs");
  await shows(holders(page), "slotted", "Being broken", "Reason: It hangs");
  assert.doesNotMatch(await holders(page).last().innerText(), /Being broken/);
});

browserTest("a break of all holders never hits one that was not previewed", async (page) => {
  const first = await service.acquire("index", "reader-1", reader);
  await service.acquire("index", "reader-2", reader);
  await logIn(page, "root", pageOf("index"));
  await button(page, "Break all holders…").click();
  await page.getByLabel("End the leases immediately").check();
  await shows(dialog(page), "Ends all leases at once", `reader-1, token ${first.token}`);
  await service.release(first);
  await service.acquire("index", "reader-3", reader);
  await service.enqueue("index", "writer", { namespace });
  await confirm(page, "Break all holders", "A rebuild");
  await shows(dialog(page), "The holders have changed", "reader-3", "lock over to writer");
  await checkLook(page, "break-all");
  await confirm(page, "Break all holders", "A rebuild");
  await shows(page.getByRole("status"), "The leases have ended");
  await shows(card(page, "Holder"), "writer");
});
