// A lock of Holdfast as a lease: acquire, renew in the background, know when to stop.
// All times are in milliseconds.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';
import loader from '@grpc/proto-loader';

// Part of the ttl that the clocks of client and service may differ in while they count it.
const CLOCK_MARGIN = 0.05;
// bootTime() has steps of this size, and is rounded down.
const CLOCK_STEP = 10;
const CALL_TIMEOUT = 1000;
const RETRY_PAUSE = 100;
export const { NOT_FOUND } = grpc.status;
const { UNAVAILABLE, UNKNOWN, INTERNAL, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED } = grpc.status;
// The service may have done what was asked for, or nothing: asking again under the same request id is safe.
export const RETRIED = new Set([UNAVAILABLE, UNKNOWN, INTERNAL, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED]);
// These refuse a renewal, but leave the lease in place until its promised end.
const STILL_HELD = new Set(['REVOKING', 'HOLD_LIMIT']);
const CHANNEL_OPTIONS = {
  // gRPC's own pauses between two attempts to connect grow to 2 minutes: too late after an outage.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  // Notices a dead connection while a wait is silent.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.enable_http_proxy': 0,
};

export class NotAcquired extends Error {
  // `refusal` is the holdfast.v1.Refusal that says why.
  constructor(refusal) {
    super(refusal.code + (refusal.holder?.owner ? `, ${refusal.holder.owner} holds it` : ''));
    this.refusal = refusal;
  }
}

// Asked to stop before the lock was there: the request is withdrawn.
export class Stopped extends Error {}

// The lease is over, or may be: nothing may be done under it any more.
export class LeaseLost extends Error {}

// Goes on while the machine sleeps, which the clocks of Node do not.
export function bootTime() {
  return Math.round(Number.parseFloat(readFileSync('/proc/uptime', 'ascii')) * 1000);
}

const toDuration = (ms) => ({ seconds: Math.trunc(ms / 1000), nanos: Math.round(ms % 1000) * 1e6 });
const toMs = ({ seconds, nanos }) => Number(seconds) * 1000 + Math.trunc(nanos / 1e6);

// A client of holdfast.v1.Locks. `proto` is the folder of the installed .proto files.
export function connect(endpoint, proto = '/usr/share/holdfast/proto') {
  const definition = loader.loadSync('holdfast/v1/locks.proto', {
    includeDirs: [proto], keepCase: true, longs: String, enums: String, oneofs: true, defaults: true,
  });
  const { Locks } = grpc.loadPackageDefinition(definition).holdfast.v1;
  return new Locks(endpoint, grpc.credentials.createInsecure(), CHANNEL_OPTIONS);
}

function call(client, method, request, timeout, stopping) {
  return new Promise((resolve, reject) => {
    const attempt = client[method](request, { deadline: Date.now() + timeout }, (error, answer) => {
      stopping?.removeEventListener('abort', cancel);
      if (error) reject(error); else resolve(answer);
    });
    const cancel = () => attempt.cancel();
    stopping?.addEventListener('abort', cancel);
  });
}

// [answer, time of sending] of the first attempt that got an answer; throws when `until` has come.
async function callAgain(client, method, request, until, timeout = CALL_TIMEOUT, stopping = null) {
  for (let number = 0; ; number += 1) {
    if (stopping?.aborted) throw new Stopped();
    const sent = bootTime();
    try {
      return [await call(client, method, request, Math.max(Math.min(timeout, until - sent), 1), stopping), sent];
    } catch (error) {
      const again = RETRIED.has(error.code) && bootTime() + RETRY_PAUSE < until;
      if (!again && !stopping?.aborted) throw error;
      if (again && number === 0) console.warn(`no response yet: ${error.details}`);
    }
    await pause(RETRY_PAUSE);
  }
}

// Made by acquire(). `token` goes with every write to what the lock protects. `signal` is aborted when
// the local deadline has passed, or earlier when the service says that the lease is over.
export class Lease {
  #client;
  #key;
  #ttl;
  #margin;
  #renewedAt;
  #deadline;
  #renewable = true;
  #lost = new AbortController();
  #released = new AbortController();
  #kept;

  constructor(client, key, grant, sent, stopTime) {
    this.token = grant.fencing_token;
    this.#client = client;
    this.#key = key;
    this.#ttl = toMs(grant.ttl);
    this.#margin = CLOCK_MARGIN * this.#ttl + CLOCK_STEP + stopTime;
    this.#renewedAt = sent;
    this.#deadline = sent + toMs(grant.remaining) - this.#margin;
  }

  get signal() {
    return this.#lost.signal;
  }

  held() {
    return !this.#released.signal.aborted && !this.signal.aborted && bootTime() < this.#deadline;
  }

  // Call it before each piece of work. A pause after it is what the fencing token is for.
  ensureHeld() {
    if (!this.held()) throw new LeaseLost(`token ${this.token}`);
  }

  // Stops renewing and gives the lock back. False if the lease had ended otherwise.
  async release(patience = 5000) {
    this.#released.abort();
    await this.#kept;
    const [answer] = await callAgain(this.#client, 'Release', this.#key, bootTime() + patience);
    return answer.released;
  }

  // A grant out of the queue counts only once it is renewed: the acquire was sent long ago.
  async confirm(until, stopping) {
    while (!(await this.#renew(until))) {
      if (stopping?.aborted) throw new Stopped();
      if (!this.#renewable || bootTime() >= until) {
        throw new LeaseLost('the lease was granted after a wait, but could not be confirmed in time');
      }
      await pause(RETRY_PAUSE);
    }
  }

  startRenewing() {
    this.#kept = this.#keep();
  }

  async #keep() {
    const released = this.#released.signal;
    let nextAttempt = this.#renewedAt + this.#ttl / 3;
    while (!released.aborted) {
      const now = bootTime();
      if (now >= this.#deadline) break;
      if (!this.#renewable) nextAttempt = this.#deadline;
      if (now < nextAttempt) {
        // Rejected by the release, which the loop looks at.
        await pause(Math.min(nextAttempt, this.#deadline) - now, null, { signal: released }).catch(() => {});
      } else if (await this.#renew(this.#deadline)) {
        nextAttempt = this.#renewedAt + this.#ttl / 3;
      } else {
        nextAttempt = bootTime() + RETRY_PAUSE;
      }
    }
    if (!released.aborted) this.#lost.abort(new LeaseLost(`token ${this.token}`));
  }

  // One attempt. The new deadline counts from the moment of sending: the answer may be late.
  async #renew(until) {
    const sent = bootTime();
    const timeout = Math.min(CALL_TIMEOUT, until - sent);
    if (timeout <= 0) return false;
    let answer;
    try {
      answer = await call(this.#client, 'Renew', this.#key, timeout);
    } catch {
      return false;
    }
    if (answer.outcome === 'renewed') {
      this.#renewedAt = sent;
      this.#deadline = Math.max(this.#deadline, sent + toMs(answer.renewed.remaining) - this.#margin);
      return true;
    }
    this.#renewable = false;
    if (!STILL_HELD.has(answer.not_renewed.cause)) this.#deadline = sent;
    return false;
  }
}

// Nobody would use the lock. Tries once: without an answer the request or its lease ends by itself.
async function withdraw(client, request) {
  const { namespace, resource, request_id, owner } = request;
  try {
    const { outcome } = await call(client, 'Cancel', { namespace, resource, request_id, owner }, CALL_TIMEOUT);
    if (outcome === 'STILL_GRANTED') {
      // It was granted, and the answer was lost: the same request id gives the same lease.
      const { granted } = await call(client, 'Acquire', request, CALL_TIMEOUT);
      await call(client, 'Release', { namespace, resource, lease_id: granted.lease_id }, CALL_TIMEOUT);
    }
  } catch { /* no answer */ }
}

// Takes the lock, or waits in its queue for `wait`. `patience` is how long attempts without an answer are
// repeated, `stopTime` how long your work takes to stop when the lease is lost, `stopping` an AbortSignal
// that withdraws the request. Throws NotAcquired, Stopped, LeaseLost if it was lost at once, or a gRPC
// error without an answer.
export async function acquire(client, resource, {
  namespace = '', owner = '', ttl = 30_000, wait = 0, patience = 10_000, stopTime = 100, stopping = null,
} = {}) {
  const request = {
    namespace, resource, request_id: randomUUID(), owner, ttl: toDuration(ttl), wait: toDuration(wait),
  };
  try {
    const [answer, sent] = await callAgain(client, 'Acquire', request, bootTime() + wait + patience,
      wait + CALL_TIMEOUT, stopping);
    if (answer.outcome === 'refused') throw new NotAcquired(answer.refused);
    const grant = answer.granted;
    const lease = new Lease(client, { namespace, resource, lease_id: grant.lease_id }, grant, sent, stopTime);
    if (grant.provisional) await lease.confirm(bootTime() + toMs(grant.remaining), stopping);
    lease.startRenewing();
    return lease;
  } catch (error) {
    if (!(error instanceof NotAcquired)) await withdraw(client, request);
    throw error;
  }
}
