// Carries out requests with retries and failover (rules C13 to C15).
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import { setImmediate } from "node:timers/promises";

import { clockMs } from "./clock.js";
import type { Config } from "./config.js";
import { parseDuration, parseObject, toError } from "./convert.js";
import { type Endpoint, Failover } from "./endpoints.js";
import {
  type HoldfastError,
  InvalidArgumentError,
  messageOf,
  UnauthenticatedError,
  UnavailableError,
  UnknownOutcomeError,
} from "./errors.js";
import { type Operation, OPERATIONS, type RequestOf, type ResponseOf } from "./operations.js";
import { type Exchange, type HttpRequest, type HttpResponse, Transport } from "./transport.js";
import {
  backoffMs,
  Semaphore,
  sleep,
  throwIfAborted,
  waitAtMost,
  type WaitOptions,
} from "./waiting.js";
import type { Problem } from "./wire.js";

export interface CallOptions extends WaitOptions {
  /** Returns the time after which no attempt starts. The default is the client's timeout. */
  deadline?: () => number;
  /** Overrides the client's setting. */
  attemptTimeoutMs?: number;
  /** How long the server may hold back the response. */
  waitMs?: number;
  /** Repeats the request until the deadline, whatever the error is. */
  persistent?: boolean;
  /**
   * Is called after each failed attempt, and ends the call if it throws. An `UnknownOutcomeError`
   * may have had an effect.
   */
  onFailure?: (error: HoldfastError) => void;
}

export interface Reply<Body> {
  body: Body;
  status: number;
  headers: IncomingHttpHeaders;
  /** When the attempt that got this response was sent. */
  sentAt: number;
  /** Whether an earlier attempt may have had an effect. */
  repeated: boolean;
}

interface Failure {
  error: HoldfastError;
  retryAfterMs?: number | undefined;
  /** Whether the request was written to a connection. */
  written?: boolean;
}

type Outcome = Omit<Reply<object>, "repeated"> | Failure;

interface Call {
  operation: Operation;
  json: string;
  options: CallOptions;
  deadline: () => number;
  attemptTimeoutMs: number;
}

// A larger body would make an agent close the connection and release its locks.
const BODY_BYTES_MAX = 64 << 10;
// A burst of requests must not use up the server's connections.
const CONCURRENT_REQUESTS_MAX = 64;
const BACKOFF_MAX_MS = 1000;
// A waiter that is sent again this often reaches a new leader within the default `detach_grace`.
const RESEND_INTERVAL_MS = 5000;

/** Returns whether another attempt, perhaps at another endpoint, could succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}

/** Returns the delay that a response asks for. The body is more precise than the header. */
export function retryAfterOf(problem: Problem, headers: IncomingHttpHeaders): number | undefined {
  if (problem.retry_after !== undefined) return parseDuration(problem.retry_after);
  const seconds = headers["retry-after"] ?? "";
  return /^\d+$/.test(seconds) ? Number(seconds) * 1000 : undefined;
}

export class Rpc {
  readonly config: Config;
  readonly transport: Transport;
  readonly failover: Failover;
  /** The last `Holdfast-Home` header. */
  home: string | undefined;
  readonly #lanes = {
    request: new Semaphore(CONCURRENT_REQUESTS_MAX),
    renewal: new Semaphore(CONCURRENT_REQUESTS_MAX),
    unlimited: new Semaphore(Infinity),
  };
  readonly #probes = new Map<Endpoint, { at: number; responsive: Promise<boolean> }>();

  constructor(config: Config) {
    this.config = config;
    this.transport = new Transport(config.certificates);
    this.failover = new Failover(config.endpoints);
  }

  /** Sends a request until it has a response. Fails with a typed error or an abort's reason. */
  async call<Op extends Operation>(
    operation: Op,
    request: RequestOf<Op>,
    options: CallOptions = {},
  ): Promise<Reply<ResponseOf<Op>>> {
    const call = this.#prepare(operation, request, options);
    const { effect } = OPERATIONS[operation];
    let mayHaveEffect = false;
    let mayRefreshToken = true;
    let error: HoldfastError | undefined;
    for (let failures = 1; ; failures++) {
      const outcome = await this.#attemptInLane(call);
      if (outcome === undefined) break;
      if ("body" in outcome) {
        return { ...outcome, repeated: mayHaveEffect };
      }
      error = outcome.error;
      mayHaveEffect ||= error instanceof UnknownOutcomeError && effect !== "none";
      options.onFailure?.(error);
      const tokenMayChange =
        error instanceof UnauthenticatedError && this.config.tokens.invalidate();
      if (tokenMayChange && mayRefreshToken) {
        mayRefreshToken = false;
        continue;
      }
      if (!isTransient(error) && options.persistent !== true) break;
      if (effect === "spends" && (outcome.written || failures >= this.failover.count)) break;
      if (!(await this.#pause(call, failures, outcome.retryAfterMs ?? 0))) break;
    }
    throw finalError(operation, error, mayHaveEffect);
  }

  /** Returns the header with the bearer token, if the client has one. */
  async authorize(limitMs: number, options: WaitOptions): Promise<OutgoingHttpHeaders> {
    let token = this.config.tokens.get();
    if (token instanceof Promise) {
      token = await waitAtMost(token, limitMs, options);
      if (token === undefined) throw new UnavailableError("the token function has timed out");
    }
    return token === undefined ? {} : { authorization: `Bearer ${token}` };
  }

  /** Records where the service says that its leader and the namespace's region are. */
  recordRouting(headers: IncomingHttpHeaders): void {
    const { "holdfast-leader": leader, "holdfast-home": home } = headers;
    if (typeof leader === "string") this.failover.preferLeader(leader, clockMs());
    if (typeof home === "string") this.home = home;
  }

  /** Moves on to the next endpoint, and to new connections in case this is a load balancer. */
  recordFailure(endpoint: Endpoint, error?: HoldfastError): void {
    this.failover.recordFailure(endpoint, clockMs());
    if ("host" in endpoint && isTransient(error) && error?.code !== "OVERLOADED") {
      this.transport.retireConnections();
    }
  }

  #prepare(operation: Operation, request: object, options: CallOptions): Call {
    const json = JSON.stringify(request);
    if (Buffer.byteLength(json) > BODY_BYTES_MAX) {
      throw new InvalidArgumentError("body", "at most 64 KiB", "the request is too long");
    }
    const end = clockMs() + (options.waitMs ?? 0) + this.config.timeoutMs;
    const attemptTimeoutMs = options.attemptTimeoutMs ?? this.config.attemptTimeoutMs;
    return {
      operation,
      json,
      options,
      attemptTimeoutMs,
      deadline: options.deadline ?? (() => end),
    };
  }

  /** Waits before the next attempt. Returns false if there is no time left for one. */
  async #pause({ options, deadline }: Call, failures: number, retryAfterMs: number) {
    // A renewal has little time, so it gets an immediate retry even with a single endpoint.
    const immediate = Math.max(this.failover.count - 1, options.persistent === true ? 1 : 0);
    if (failures <= immediate && (retryAfterMs === 0 || this.failover.count > 1)) return true;
    const leftMs = deadline() - clockMs();
    let pauseMs = Math.max(backoffMs(failures - immediate, BACKOFF_MAX_MS), retryAfterMs);
    if (options.persistent === true) pauseMs = Math.min(pauseMs, Math.max(leftMs / 2, 10));
    else if (pauseMs >= leftMs) return false;
    await sleep(pauseMs, options);
    return true;
  }

  /** Returns undefined if the deadline passes before the attempt can start. */
  async #attemptInLane(call: Call): Promise<Outcome | undefined> {
    const { operation, options } = call;
    throwIfAborted(options.signals ?? []);
    // A long poll occupies its connection, and must not make other requests wait.
    const lane = this.#lanes[(options.waitMs ?? 0) > 0 ? "unlimited" : OPERATIONS[operation].lane];
    if (!(await lane.enter(call.deadline() - clockMs(), options))) return undefined;
    try {
      const limitMs = Math.min(call.attemptTimeoutMs, call.deadline() - clockMs());
      if (limitMs <= 0) return undefined;
      let headers: OutgoingHttpHeaders;
      try {
        headers = await this.authorize(limitMs, options);
      } catch (error) {
        throwIfAborted(options.signals ?? []);
        return { error: error as HoldfastError };
      }
      if (OPERATIONS[operation].effect === "spends") await noticeClosedConnections();
      throwIfAborted(options.signals ?? []);
      return clockMs() < call.deadline() ? await this.#attempt(call, headers) : undefined;
    } finally {
      lane.leave();
    }
  }

  async #attempt(call: Call, headers: OutgoingHttpHeaders): Promise<Outcome> {
    const { operation, options } = call;
    const endpoint = this.failover.current;
    headers["content-type"] = "application/json";
    if ("socketPath" in endpoint && OPERATIONS[operation].effect === "leases") {
      headers["holdfast-linger"] = "0";
    }
    const sentAt = clockMs();
    const report = (result: string, error?: Error) => {
      const durationMs = clockMs() - sentAt;
      this.config.onAttempt({ operation, endpoint: endpoint.address, result, durationMs, error });
    };
    const path = `/v1/${operation}`;
    const request: HttpRequest = { endpoint, path, headers, body: call.json };
    const exchange = this.transport.send(request);
    let failure: Failure;
    try {
      const mayBeBalanced = this.failover.count === 1 && "host" in endpoint;
      const response = await (mayBeBalanced && (options.waitMs ?? 0) > 0
        ? this.#awaitWithResends(call, request, exchange)
        : this.#awaitResponse(call, endpoint, exchange));
      this.recordRouting(response.headers);
      const body = parseObject(response.text);
      const problem: Problem = body ?? {};
      if (body !== undefined && isDecision(operation, response.status, problem)) {
        if (response.status === 503) this.recordFailure(endpoint);
        report("OK");
        return { body, status: response.status, headers: response.headers, sentAt };
      }
      const error = toError(problem, response.status, endpoint.address);
      failure = { error, retryAfterMs: retryAfterOf(problem, response.headers) };
    } catch (cause) {
      const Kind = exchange.written ? UnknownOutcomeError : UnavailableError;
      failure = { error: new Kind(`${endpoint.address}: ${messageOf(cause)}`, { cause }) };
      if (options.signals?.some((signal) => signal?.aborted) === true) {
        options.onFailure?.(failure.error);
        report("CANCELLED");
        throwIfAborted(options.signals);
      }
    }
    if (isTransient(failure.error) || options.persistent === true) {
      this.recordFailure(endpoint, failure.error);
    }
    report(failure.error.code, failure.error);
    return { ...failure, written: exchange.written };
  }

  async #awaitResponse(call: Call, endpoint: Endpoint, exchange: Exchange): Promise<HttpResponse> {
    const { waitMs = 0 } = call.options;
    const limitMs = Math.min(waitMs + call.attemptTimeoutMs, call.deadline() - clockMs());
    // Silence is normal during a long poll, so it takes a second request to detect a frozen server.
    const checkEndpoint = async () => {
      const alive =
        exchange.written && (this.failover.count === 1 || (await this.#probe(endpoint)));
      if (!alive) exchange.abandon("the endpoint does not respond");
    };
    const checks =
      waitMs > 0 ? setInterval(() => void checkEndpoint(), call.attemptTimeoutMs) : undefined;
    try {
      const response = await waitAtMost(exchange.response, limitMs, call.options);
      if (response !== undefined) return response;
      exchange.abandon(`no response within ${Math.ceil(limitMs)} ms`);
      return await exchange.response;
    } catch (error) {
      exchange.abandon("the request has been cancelled");
      throw error;
    } finally {
      clearInterval(checks);
    }
  }

  /**
   * Behind a load balancer, a probe may reach another node than the long poll. The request is
   * therefore sent again and again on new connections. The previous one stays open meanwhile, so
   * that the waiter is never detached.
   */
  async #awaitWithResends(call: Call, request: HttpRequest, first: Exchange) {
    const { options, attemptTimeoutMs } = call;
    const end = Math.min(clockMs() + (options.waitMs ?? 0) + attemptTimeoutMs, call.deadline());
    let previous: Exchange | undefined;
    let latest = first;
    try {
      for (;;) {
        const leftMs = end - clockMs();
        const isLast = leftMs < 2 * RESEND_INTERVAL_MS;
        const limitMs = isLast ? leftMs : RESEND_INTERVAL_MS;
        const response = await waitAtMost(latest.response, limitMs, options);
        if (response !== undefined) return response;
        if (isLast || !latest.written) throw new Error("no response in time");
        const headers = {
          ...request.headers,
          ...(await this.authorize(attemptTimeoutMs, options)),
        };
        // The earlier request waits, whatever becomes of the next one.
        options.onFailure?.(new UnknownOutcomeError("the request has been sent again"));
        previous?.abandon("the request has been sent again");
        previous = latest;
        latest = this.transport.send({ ...request, headers, newConnection: true });
      }
    } catch (error) {
      latest.abandon("the request has ended");
      throw error;
    } finally {
      previous?.abandon("the request has been sent again");
    }
  }

  /** Returns whether the endpoint responds at all. All long polls share one probe. */
  #probe(endpoint: Endpoint): Promise<boolean> {
    const limitMs = this.config.attemptTimeoutMs;
    const last = this.#probes.get(endpoint);
    if (last !== undefined && clockMs() - last.at < limitMs / 2) return last.responsive;
    const exchange = this.transport.send({ endpoint, path: "/healthz", headers: {} });
    const responsive = waitAtMost(exchange.response, limitMs)
      .catch(() => undefined)
      .then((response) => {
        if (response === undefined) exchange.abandon("the probe has failed");
        return response !== undefined;
      });
    this.#probes.set(endpoint, { at: clockMs(), responsive });
    return responsive;
  }
}

/** A rate limit refusal is the only decision that has an error status. */
function isDecision(operation: Operation, status: number, problem: Problem): boolean {
  const refusable = operation === "allow" && (status === 429 || status === 503);
  return status === 200 || (refusable && problem.reason !== undefined);
}

/** Lets the event loop poll once, so that no request goes to a connection that is already closed. */
async function noticeClosedConnections(): Promise<void> {
  // The first immediate can run in the current iteration, whose poll phase is over.
  await setImmediate();
  await setImmediate();
}

function finalError(operation: string, last: HoldfastError | undefined, mayHaveEffect: boolean) {
  if (last === undefined) return new UnavailableError(`${operation} timed out before it was sent`);
  if (mayHaveEffect) {
    const message = `${operation} may have taken effect: ${last.message}`;
    return new UnknownOutcomeError(message, { cause: last });
  }
  if (!isTransient(last)) return last;
  const code = last instanceof UnavailableError ? last.code : "UNAVAILABLE";
  return new UnavailableError(`${operation} has failed: ${last.message}`, { cause: last, code });
}
