import type { Holder, Sharing } from "./types.js";

/** The base class of all errors of this library. */
export class HoldfastError extends Error {
  override readonly name: string = this.constructor.name;
  /** The stable code of the error, such as `HELD` or `UNAVAILABLE`. */
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** What the service says about a refusal. Each field is present only where it applies. */
export interface RefusalDetails {
  holder?: Holder | undefined;
  sharing?: Sharing | undefined;
  queueLength?: number | undefined;
  retryAfterMs?: number | undefined;
  reason?: string | undefined;
  limit?: string | undefined;
}

/** The service declined a lock or a session. `code` says why, such as `HELD` or `WAIT_TIMEOUT`. */
export class RefusedError extends HoldfastError {
  /** The client that holds the lock, or the oldest of several. */
  readonly holder: Holder | undefined;
  /** Is undefined unless the lock is shared. */
  readonly sharing: Sharing | undefined;
  /** The number of clients that wait for the lock. */
  readonly queueLength: number;
  /** The time after which another try could succeed, if the service knows it. */
  readonly retryAfterMs: number | undefined;
  /** With the code `ENDED` or `CANCELLED`, why the lease or the wait ended. */
  readonly reason: string | undefined;
  /** The limit that was reached, with its value. */
  readonly limit: string | undefined;

  constructor(code: string, message: string, details: RefusalDetails = {}, options?: ErrorOptions) {
    super(code, message, options);
    this.holder = details.holder;
    this.sharing = details.sharing;
    this.queueLength = details.queueLength ?? 0;
    this.retryAfterMs = details.retryAfterMs;
    this.reason = details.reason;
    this.limit = details.limit;
  }
}

/** A lock, a leadership or a session is no longer held. `cause` is the last failed renewal. */
export class LostError extends HoldfastError {
  /** Why it ended, such as `EXPIRED`, `BROKEN`, `SESSION_EXPIRED` or `CLIENT_CLOSED`. */
  readonly reason: string;
  /** What the function that ran under the lock threw, if that was not this error. */
  declare workError?: unknown;

  constructor(subject: string, reason: string, options?: ErrorOptions) {
    super("LOST", `${subject} is no longer held: ${reason}`, options);
    this.reason = reason;
  }
}

/** The request got no decision, and has had no effect. `code` may also be `OVERLOADED`. */
export class UnavailableError extends HoldfastError {
  constructor(message: string, options?: ErrorOptions & { code?: string }) {
    super(options?.code ?? "UNAVAILABLE", message, options);
  }
}

/** The request got no response, and may have taken effect. */
export class UnknownOutcomeError extends HoldfastError {
  constructor(message: string, options?: ErrorOptions) {
    super("UNKNOWN_OUTCOME", message, options);
  }
}

/** An option or an argument has an invalid value. */
export class InvalidArgumentError extends HoldfastError {
  /** The name of the option, or of the field of the request. */
  readonly field: string;
  /** The values that the field accepts. */
  readonly limit: string;

  constructor(field: string, limit: string, problem: string, options?: ErrorOptions) {
    const accepted = limit === "" ? "" : ` (${field} accepts ${limit})`;
    super("INVALID_ARGUMENT", problem + accepted, options);
    this.field = field;
    this.limit = limit;
  }
}

/** The token or the certificate is missing or invalid. */
export class UnauthenticatedError extends HoldfastError {
  constructor(message: string, options?: ErrorOptions) {
    super("UNAUTHENTICATED", message, options);
  }
}

/** The client's identity lacks the right for the request. */
export class PermissionDeniedError extends HoldfastError {
  constructor(message: string) {
    super("PERMISSION_DENIED", message);
  }
}

/** The namespace or the pool does not exist. */
export class NotFoundError extends HoldfastError {
  /** What does not exist, if the service has said so. It is `path` for an unknown request. */
  readonly field: string;

  constructor(message: string, field = "") {
    super("NOT_FOUND", message);
    this.field = field;
  }
}

/** The service lacks a feature that the request needs. */
export class UnsupportedError extends HoldfastError {
  constructor(message: string) {
    super("UNSUPPORTED", message);
  }
}

/** Returns whether another attempt, perhaps at another endpoint, could succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}

/** It is too late to start the job of `runOnce`. `cause` is the last outage, if there was one. */
export class RunMissedError extends RefusedError {
  /** The key of the period, unless the service has never responded. */
  readonly key: string | undefined;

  constructor(name: string, key: string | undefined, options?: ErrorOptions) {
    const problem = `the job "${name}" has missed its run${key === undefined ? "" : ` for ${key}`}`;
    const outage = options?.cause === undefined ? "" : `: ${messageOf(options.cause)}`;
    super("RUN_MISSED", problem + outage, {}, options);
    this.key = key;
  }
}

/** The job of `runOnce` has returned, but its record failed or it had been told to stop. */
export class RunNotRecordedError extends HoldfastError {
  /** The key of the run. */
  readonly key: string;
  /** What the job has returned. */
  readonly result: unknown;

  constructor(name: string, key: string, result: unknown, options: ErrorOptions) {
    const problem = `the job "${name}" has returned for ${key}, but could not be recorded`;
    super("NOT_RECORDED", `${problem}, so it may run again: ${messageOf(options.cause)}`, options);
    this.key = key;
    this.result = result;
  }
}

/** The client has been closed. */
export class ClientClosedError extends HoldfastError {
  constructor() {
    super("CLIENT_CLOSED", "the client is closed");
  }
}

/** Returns the text of anything that was thrown. */
export function messageOf(error: unknown): string {
  // A failed connection to a host with several addresses has no message of its own.
  if (error instanceof AggregateError && error.message === "") {
    return error.errors.map(messageOf).join("; ");
  }
  const message = error instanceof Error ? error.message.trim() : String(error);
  // This is what OpenSSL makes of a response in plain text.
  const isPlainText = /SSL routines:.*:(?:wrong version number|packet length too long)/;
  return isPlainText.test(message) ? "TLS is on, but the endpoint does not use TLS" : message;
}
