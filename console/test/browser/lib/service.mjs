// Prepares and inspects the servers that the Python side of a test has started.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";

export const DEADLINE_MS = 30_000;
export const settings = JSON.parse(process.env.CONSOLE_SETTINGS);

const background = new AbortController();

/** Ends the loads and the requests that wait for a lock, which would keep the process alive. */
export function stopBackgroundWork() {
  background.abort();
}

export async function postJson(url, body, headers = {}) {
  const response = await fetch(url, {
    method: "POST",
    signal: background.signal,
    body: JSON.stringify(body),
    // A connection that is kept open would fail the first request after a server's restart.
    headers: { "Content-Type": "application/json", Connection: "close", ...headers },
  });
  return { status: response.status, body: await response.json() };
}

async function postOrFail(url, body, headers) {
  const response = await postJson(url, body, headers);
  assert.equal(response.status, 200, `${url}: ${JSON.stringify(response.body)}`);
  return response.body;
}

/** Calls a function that the Python test offers. */
export function control(name, ...args) {
  return postOrFail(`${settings.control}/${name}`, args);
}

/** Polls until `condition` returns something true, and returns that. */
export async function until(what, condition) {
  const deadline = performance.now() + DEADLINE_MS;
  for (;;) {
    const value = await condition();
    if (value) {
      return value;
    }
    assert.ok(performance.now() < deadline, `still not true: ${what}`);
    await setTimeout(25);
  }
}

export function auditLines() {
  const lines = readFileSync(settings.auditLog, "utf8").split("\n");
  // The last line is empty, or still being written.
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}

/** Waits for a line of the audit log that has all these fields. */
export function audited(fields) {
  const matches = (line) => Object.entries(fields).every(([name, value]) => line[name] === value);
  return until(`the audit log has ${JSON.stringify(fields)}`, () => auditLines().find(matches));
}

/** A client of the HTTP API. */
export class Service {
  constructor(url = settings.url, token = settings.tokens?.root) {
    this.url = url;
    this.headers = token ? { Authorization: `Bearer ${token}` } : {};
  }

  call(path, body = {}) {
    return postOrFail(`${this.url}/v1/${path}`, body, this.headers);
  }

  /** Returns what `release` needs, and the fencing token. The option `limit` implies `shared`. */
  async acquire(resource, owner, { shared = false, ...options } = {}) {
    const ttl = options.session_id ? undefined : "600s";
    const request = { resource, owner, ttl, ...options };
    const path = shared || options.limit ? "locks/acquire-shared" : "locks/acquire";
    const response = await this.call(path, request);
    assert.ok(response.granted, JSON.stringify(response));
    const { lease_id, fencing_token } = response.granted;
    return { lease: { namespace: options.namespace, resource, lease_id }, token: fencing_token };
  }

  release({ lease }) {
    return this.call("locks/release", lease);
  }

  /** Returns once the request is in the lock's queue. `granted` resolves when it holds the lock. */
  async enqueue(resource, owner, options = {}) {
    const granted = this.acquire(resource, owner, { wait: "280s", ...options }).then(
      async (grant) => {
        await this.call("locks/renew", grant.lease);
        return grant;
      },
    );
    // Most waits are still open when the test ends.
    granted.catch(() => undefined);
    await until(`${owner} waits`, async () => {
      const { queue } = await this.call("locks/describe", {
        namespace: options.namespace,
        resource,
      });
      return queue.some((waiter) => waiter.owner === owner);
    });
    return { granted };
  }

  /** Records a success of the job, and leaves its lock free. */
  async runJob(resource, owner, key, namespace) {
    const grant = await this.acquire(resource, owner, { namespace });
    await this.call("locks/record-run", { ...grant.lease, key, remember: "600s" });
    await this.release(grant);
  }

  campaign(resource, owner, value) {
    return this.call("elections/campaign", { acquire: { resource, owner, ttl: "600s" }, value });
  }

  async openSession(owner, ttl = "600s") {
    return (await this.call("sessions/open", { owner, ttl })).opened;
  }

  createLeasedPool(pool, rate, regions = ["eu", "us"]) {
    const limit = { rate: rate * 1000, burst: rate * 1000 };
    const spec = { limit, lease: "2s", regions: regions.map((name) => ({ name, weight: 2 })) };
    return this.call("quota/set", { pool, spec });
  }

  createCentralPool(pool, tokensPerHour) {
    const tokens = tokensPerHour * 1000;
    const spec = { tokens, burst: tokens, period_seconds: 3600, per_key: true, allow_refund: true };
    return this.call("quota/central/set", { pool, spec });
  }

  take(pool, key) {
    return this.call("quota/take", { prices: [{ pool, key }] });
  }
}

/** Repeats `step` until the tests of the file have ended. */
export async function keepDoing(step, intervalMs) {
  try {
    while (!background.signal.aborted) {
      await Promise.all([step(), setTimeout(intervalMs)]);
    }
  } catch (error) {
    assert.ok(background.signal.aborted, error);
  }
}
