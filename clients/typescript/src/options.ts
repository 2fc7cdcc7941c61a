// The options of the public API. All times are milliseconds.

/** Files in PEM format. They are read again for each new connection. */
export interface TlsOptions {
  /** The authorities to trust instead of Node's. The default is `HOLDFAST_CA`. */
  caFile?: string | undefined;
  /** The client's certificate. The default is `HOLDFAST_CERT`. */
  certFile?: string | undefined;
  /** The key of that certificate. The default is `HOLDFAST_KEY`. */
  keyFile?: string | undefined;
}

/** One transmission of a request, or one connection of a stream. */
export interface AttemptEvent {
  /** The path after `/v1/`, such as `locks/acquire`. */
  operation: string;
  endpoint: string;
  /** `OK` if the service decided the request, also with a refusal. Otherwise an error's code. */
  result: string;
  durationMs: number;
  /** What went wrong, unless the result is `OK` or `CANCELLED`. */
  error?: Error | undefined;
}

/** A change in the state of something that this client holds. */
export interface StateEvent {
  kind: "lock" | "leadership" | "session";
  /** The name of the lock or the election. For a session, it is the fingerprint of its ID. */
  name: string;
  /** The fencing token, which a session does not have. */
  token: number | undefined;
  /** A lease that is `revoking` is still held, but will not be renewed. */
  state: "held" | "revoking" | "lost" | "released";
  /** Why the lease is `revoking` or `lost`. */
  reason: string | undefined;
}

/** Callbacks for logging and metrics. The library ignores what they return or throw. */
export interface Hooks {
  onAttempt?: ((event: AttemptEvent) => unknown) | undefined;
  onStateChange?: ((event: StateEvent) => unknown) | undefined;
}

/** The order in which a client tries its endpoints. */
export type EndpointOrder = "random" | "listed";

/** The settings of a client. An option overrides its environment variable. */
export interface ClientOptions extends Hooks {
  /**
   * A folder with the endpoints, the token and the authorities to trust. It replaces their three
   * variables, and other options override it. The default is `HOLDFAST_PROFILE`, which is used only
   * if nothing else names endpoints, and which the other variables override.
   */
  profile?: string | undefined;
  /**
   * The servers as `HOST:PORT`, or an agent as `unix:PATH`. The default is `HOLDFAST_ENDPOINTS`, or
   * else `127.0.0.1:7420`.
   */
  endpoints?: string | readonly string[] | undefined;
  /**
   * With `random`, the client shuffles its endpoints once, so that clients spread over the nodes. A
   * list with an agent keeps its order. The default is `HOLDFAST_ENDPOINT_ORDER`, or else `random`.
   */
  endpointOrder?: EndpointOrder | undefined;
  /** The default is `HOLDFAST_NAMESPACE`, or else `default`. */
  namespace?: string | undefined;
  /** The name under which others see this client's locks. The default is `HOSTNAME:PID`. */
  owner?: string | undefined;
  /** A bearer token, or a function that is called for each attempt and should cache its result. */
  token?: string | (() => string | Promise<string>) | undefined;
  /** A file with a token, which is read again each second. The default is `HOLDFAST_TOKEN_FILE`. */
  tokenFile?: string | undefined;
  /**
   * By default, TLS is on if an endpoint has `https://`, or a variable or profile needs it. Without
   * TLS, a token goes to another machine only if this is false, or an endpoint has `http://`.
   */
  tls?: boolean | TlsOptions | undefined;
  /** The time for a request with all its retries, on top of its wait. The default is 10,000. */
  timeoutMs?: number | undefined;
  /** The time for one attempt, on top of its wait. The default is 3,000. */
  attemptTimeoutMs?: number | undefined;
}

export interface RequestOptions {
  /** Cancels the operation, which then fails with the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** What locks and sessions have in common. */
export interface LeaseOptions extends RequestOptions {
  /** How long the lease lasts after a renewal. The default is the namespace's. */
  ttlMs?: number | undefined;
  /** How long your work needs to stop. A loss is reported this much earlier. The default is 0. */
  stopTimeMs?: number | undefined;
  /** Overrides the client's `owner`. */
  owner?: string | undefined;
}

export interface SessionOptions extends LeaseOptions {
  /**
   * Makes a call with a wait take its turn after the session's earlier calls for the same lock. By
   * default, it fails with `ALREADY_HELD` or `ALREADY_WAITING`. Shared calls overlap in both cases.
   */
  queueLocally?: boolean | undefined;
}

/** What locks, jobs and campaigns have in common. Jobs and campaigns are always exclusive. */
export interface ExclusiveLockOptions extends LeaseOptions {
  /**
   * How long to wait, in the queue and through outages. The default of 0 tries once. `Infinity`
   * waits until the lock is granted or `signal` aborts.
   */
  waitMs?: number | undefined;
  /** Up to 16 entries that others see with the holder. */
  metadata?: Readonly<Record<string, string>> | undefined;
  /**
   * After this time, the lock is lost with the reason `HOLD_LIMIT` and is no longer renewed. A lock
   * on a session cannot have this option.
   */
  maxHoldMs?: number | undefined;
}

/** How a lock is shared. Without these options, it is exclusive. */
export interface ShareOptions {
  /** Holds the lock together with other shared holders, but never with an exclusive one. */
  shared?: boolean | undefined;
  /**
   * Makes the lock a semaphore: at most this many permits are in use while the caller holds it.
   * It is from 1 to 1,000,000, and implies `shared`.
   */
  limit?: number | undefined;
  /** How many permits the caller uses. It needs a `limit`. The default is 1. */
  permits?: number | undefined;
}

export interface LockOptions extends ExclusiveLockOptions, ShareOptions {}

/**
 * One of several locks. A plain name has the mode of the call's options, and an object its own.
 * If any item is an object, the call's options must not set a mode.
 */
export type LockItem = string | ({ name: string } & ShareOptions);

/** Set either `per` and `timeZone`, or `perMs`, or `key` and `rememberMs`. */
export interface RunOnceOptions extends ExclusiveLockOptions {
  /** A period of the calendar. A week begins on Monday. */
  per?: "day" | "week" | "month" | undefined;
  /** The time zone of `per`, as an IANA name such as `Europe/London`. */
  timeZone?: string | undefined;
  /** The length of a period, in whole seconds. The server's clock decides when a period begins. */
  perMs?: number | undefined;
  /** Names the run, such as a date or a migration. */
  key?: string | undefined;
  /** How long after its success the run of `key` counts as done. */
  rememberMs?: number | undefined;
  /**
   * How long to wait while the job runs elsewhere or the service is away. The default is `Infinity`.
   * With a period, the wait also ends when the run is missed.
   */
  waitMs?: number | undefined;
}

export interface CampaignOptions extends ExclusiveLockOptions {
  /** What the winner publishes, such as its address. */
  value?: string | undefined;
  /** How long to wait for the leadership. The default is `Infinity`. */
  waitMs?: number | undefined;
}

export interface WatchOptions extends RequestOptions {
  /** Watches only the lock with exactly this name. */
  exact?: boolean | undefined;
  /** Starts after this log position, such as the `index` from `describe`. The default is now. */
  afterIndex?: string | undefined;
}

/** What a request costs in one pool. */
export interface Price {
  pool: string;
  /** The bucket of a per-key pool, such as a user's ID. */
  key?: string | undefined;
  /** The number of tokens, which is rounded to thousandths. The default is 1. */
  cost?: number | undefined;
  /** The default is `take`. */
  action?: "take" | "check" | "charge" | "refund" | "reset" | undefined;
  /** For a refund, the `window` of the decision that has charged the cost. */
  window?: number | undefined;
  /** Makes the service store only a hash of the key, as it should of an API key. */
  hashKey?: boolean | undefined;
}

export interface AllowAllOptions extends RequestOptions {
  /**
   * If the token buckets can pay within this time, the call reserves that turn and sleeps until it.
   * `signal` also ends the sleep, and the turn then stays spent.
   */
  waitMs?: number | undefined;
  /** How long the decision may take, without the sleep. The default is the client's. */
  timeoutMs?: number | undefined;
  /**
   * If the service is away, `allow` and `deny` return that decision instead of an error. `retry`
   * repeats a request that has spent nothing until the timeout. By default, that is done only in the
   * first 2 s after the service went away.
   */
  onUnavailable?: "allow" | "deny" | "retry" | undefined;
}

export interface AllowOptions extends Omit<Price, "pool">, AllowAllOptions {}
