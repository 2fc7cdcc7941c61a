// Follows a stream of server-sent events across broken connections and regions (rule C16).
import { clockMs } from "./clock.js";
import { parseObject } from "./convert.js";
import {
  checkCleartextToken,
  describeFailure,
  type Endpoint,
  parseEndpoints,
} from "./endpoints.js";
import { HoldfastError, isTransient, UnauthenticatedError, UnavailableError } from "./errors.js";
import { readProblem } from "./responses.js";
import { type Rejection, RetryInPlace, toRejection } from "./retries.js";
import type { Rpc } from "./rpc.js";
import type { Scope } from "./scope.js";
import { EventParser, type ServerSentEvent } from "./sse.js";
import { checkResponseSize, type Stream, type StreamResponse } from "./transport.js";
import {
  backoffMs,
  onAbort,
  type Signals,
  sleep,
  throwIfAborted,
  waitAtMost,
  waitInTurns,
} from "./waiting.js";
import type { Problem } from "./wire.js";

export interface StreamRequest {
  operation: "locks/watch" | "elections/observe";
  /** Is called for each connection, so that a watch can resume. */
  query(): Record<string, string>;
  signal: AbortSignal | undefined;
}

/** Why a connection of a stream has ended. */
interface Ending extends Rejection {
  problem?: Problem;
}

// The server sends a comment every 15 s.
const SILENCE_MAX_MS = 45_000;
const BACKOFF_MAX_MS = 5000;

/** Ends when the client is closed. Throws an abort's reason, or an error that no retry can fix. */
export async function* followStream(
  scope: Scope,
  request: StreamRequest,
): AsyncGenerator<ServerSentEvent, void> {
  scope.signal.throwIfAborted();
  try {
    yield* reconnect(scope.rpc, request, [request.signal, scope.signal]);
  } catch (error) {
    if (!scope.signal.aborted || error !== scope.signal.reason) throw error;
  }
}

async function* reconnect(rpc: Rpc, request: StreamRequest, signals: Signals) {
  let redirect: Endpoint | undefined;
  let redirects = 0;
  let failures = 0;
  let mayRefreshToken = true;
  const inPlace = new RetryInPlace((count) => backoffMs(count, BACKOFF_MAX_MS));
  for (;;) {
    const endpoint = redirect ?? rpc.failover.current;
    const connection = new StreamConnection(rpc, endpoint, request, signals);
    const sentAt = rpc.now();
    const { error, problem, retryAfterMs = 0, retryHereMs } = yield* connection.events();
    if (connection.delivered) {
      [failures, mayRefreshToken] = [0, true];
      inPlace.reset();
    }
    if (
      error instanceof UnauthenticatedError &&
      mayRefreshToken &&
      rpc.config.tokens.invalidate()
    ) {
      mayRefreshToken = false;
      continue;
    }
    if (!isTransient(error)) throw error;
    const stayMs = inPlace.recordFailure({ sentAt, failedAt: rpc.now(), retryHereMs }, Infinity);
    if (stayMs !== undefined) {
      await sleep(stayMs, { signals });
      continue;
    }

    const wasRedirected = redirect !== undefined;
    redirect = otherRegionOf(problem, redirects);
    if (redirect !== undefined) redirects++;
    // A region that has not heard of a move yet redirects back, and then there must be a pause.
    if (redirect !== undefined && !wasRedirected) continue;
    if (!wasRedirected) rpc.recordFailure(endpoint, error);
    if (++failures < rpc.failover.count && !connection.delivered) continue;
    await sleep(Math.max(backoffMs(failures, BACKOFF_MAX_MS), retryAfterMs), { signals });
  }
}

/** Returns one of the endpoints that a problem names, each in its turn. */
function otherRegionOf(problem: Problem | undefined, turn: number): Endpoint | undefined {
  if (problem?.field !== "endpoints") return undefined;
  try {
    const named = parseEndpoints(problem.limit ?? "").endpoints.filter((one) => "host" in one);
    return named[turn % named.length];
  } catch {
    return undefined; // The region has no known address, so the client's own endpoints must do.
  }
}

async function readText({ body }: StreamResponse): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    checkResponseSize((bytes += chunk.length));
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

class StreamConnection {
  /** Whether an event has arrived, which shows that the endpoint works. */
  delivered = false;
  readonly #rpc: Rpc;
  readonly #endpoint: Endpoint;
  readonly #request: StreamRequest;
  readonly #signals: Signals;
  #stream: Stream | undefined;

  constructor(rpc: Rpc, endpoint: Endpoint, request: StreamRequest, signals: Signals) {
    this.#rpc = rpc;
    this.#endpoint = endpoint;
    this.#request = request;
    this.#signals = signals;
  }

  async *events(): AsyncGenerator<ServerSentEvent, Ending> {
    const { address } = this.#endpoint;
    const startedAt = clockMs();
    // The consumer may never ask for another event, so an abort must close the connection itself.
    const stopListening = onAbort(this.#signals, () => this.#stream?.close());
    let ending: Ending | undefined;
    try {
      ending = yield* this.#read(await this.#open());
    } catch (cause) {
      throwIfAborted(this.#signals);
      const message = describeFailure(this.#endpoint, cause, this.delivered);
      const broken = new UnavailableError(message, { cause });
      ending = { error: cause instanceof HoldfastError ? cause : broken };
    } finally {
      stopListening();
      this.#stream?.close();
      this.#rpc.config.onAttempt?.({
        operation: this.#request.operation,
        endpoint: address,
        result: ending?.error.code ?? "CANCELLED",
        durationMs: clockMs() - startedAt,
        error: ending?.error,
      });
    }
    return ending;
  }

  async #open(): Promise<StreamResponse> {
    const { namespace, attemptTimeoutMs, keepsTokenLocal } = this.#rpc.config;
    if (keepsTokenLocal) checkCleartextToken(this.#endpoint);
    const headers = await this.#rpc.authorize(attemptTimeoutMs, { signals: this.#signals });
    throwIfAborted(this.#signals);
    // URLSearchParams would write a space as "+".
    const query = Object.entries({ namespace, ...this.#request.query() })
      .map(([name, value]) => `${name}=${encodeURIComponent(Buffer.from(value).toString())}`)
      .join("&");
    const path = `/v1/${this.#request.operation}?${query}`;
    this.#stream = this.#rpc.transport.openStream({ endpoint: this.#endpoint, path, headers });
    return this.#within(this.#stream.response, attemptTimeoutMs, waitInTurns);
  }

  async *#read(response: StreamResponse): AsyncGenerator<ServerSentEvent, Ending> {
    this.#rpc.recordRouting(response.headers);
    if (response.status !== 200) {
      const text = await this.#within(readText(response), SILENCE_MAX_MS);
      return this.#endingOf(text, response.status, response);
    }
    const parser = new EventParser();
    const chunks = response.body[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    for (;;) {
      const chunk = await this.#within(chunks.next(), SILENCE_MAX_MS);
      // Each of Holdfast's streams begins with an event.
      if (chunk.done === true && !this.delivered) return this.#endingOf("", 200, response);
      if (chunk.done === true) throw new Error("the stream has ended");
      for (const event of parser.push(chunk.value)) {
        throwIfAborted(this.#signals);
        if (event.type === "problem") return this.#endingOf(event.data, 500, response);
        this.delivered = true;
        yield event;
      }
    }
  }

  #endingOf(text: string, status: number, { headers }: StreamResponse): Ending {
    const problem = readProblem(parseObject(text));
    return { ...toRejection(problem, { status, headers }, this.#endpoint), problem };
  }

  async #within<T>(
    promise: Promise<T>,
    limitMs: number,
    wait: typeof waitInTurns = waitAtMost,
  ): Promise<T> {
    const value = await wait(promise, limitMs, { signals: this.#signals });
    if (value === undefined) throw new Error(`the stream has been silent for ${limitMs} ms`);
    return value;
  }
}
