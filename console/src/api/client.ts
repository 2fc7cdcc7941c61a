import { BASE, urlOf } from "./base";
import { ApiError, UNREACHABLE } from "./error";
import { encodeQuery, type Query } from "./query";
import type { GetRoutes, PostRoutes } from "./routes";

/**
 * The entry of local storage with the key that decrypts the login cookie. Consoles below different
 * paths of one proxy share that storage, so each has its own entry.
 */
export const KEY_ENTRY = `holdfast.console-key${BASE.pathname.slice(0, -1)}`;

const READ_TIMEOUT_MS = 5_000;
// A change may have to wait for a failover, or for the global tier.
const WRITE_TIMEOUT_MS = 30_000;

/** Tells the application that the server no longer accepts the login. */
export const loginEvents = new EventTarget();

function postOf(body: object, headers: Record<string, string> = {}): RequestInit {
  return {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "Content-Type": "application/json", ...headers },
  };
}

/** Sends the requests of one refresh or one action. The signal cancels them all. */
export class Api {
  /** The number of requests so far, by which a poller paces itself. A long scan counts more. */
  requests = 0;

  constructor(readonly signal = new AbortController().signal) {}

  get<Path extends keyof GetRoutes>(path: Path, query: Query = {}): Promise<GetRoutes[Path]> {
    return this.send(path + encodeQuery(query), {}, READ_TIMEOUT_MS);
  }

  /** Like `get`, for a query that must stay out of URLs, which proxies log. */
  read<Path extends keyof GetRoutes>(path: Path, query: Query): Promise<GetRoutes[Path]> {
    return this.send(path, postOf(query), READ_TIMEOUT_MS);
  }

  post<Path extends keyof PostRoutes>(
    path: Path,
    body: object,
    headers: Record<string, string> = {},
  ): Promise<PostRoutes[Path]> {
    return this.send(path, postOf(body, headers), WRITE_TIMEOUT_MS);
  }

  private async send<Body>(target: string, request: RequestInit, timeoutMs: number): Promise<Body> {
    this.requests += 1;
    const headers = new Headers(request.headers);
    headers.set("Holdfast-Console-Base", BASE.origin + BASE.pathname);
    const key = localStorage.getItem(KEY_ENTRY);
    if (key !== null) {
      headers.set("Holdfast-Console-Key", key);
    }
    const { status, body } = await this.exchange(target, { ...request, headers }, timeoutMs);
    if (status === 200) {
      return body as Body;
    }
    // A late response to a request with an older key says nothing about the present login.
    if (status === 401 && key === localStorage.getItem(KEY_ENTRY)) {
      loginEvents.dispatchEvent(new Event("rejected"));
    }
    const problem = (body ?? {}) as { reason?: string; detail?: string; field?: string };
    const message = problem.detail ?? `HTTP status ${status}`;
    throw new ApiError(problem.reason ?? UNREACHABLE, message, problem.field);
  }

  private async exchange(target: string, request: RequestInit, timeoutMs: number) {
    const controller = new AbortController();
    const abort = () => controller.abort();
    const timer = setTimeout(abort, timeoutMs);
    this.signal.addEventListener("abort", abort);
    try {
      this.signal.throwIfAborted();
      const signal = controller.signal;
      const response = await fetch(urlOf(target), { ...request, signal, cache: "no-store" });
      return { status: response.status, body: (await response.json()) as unknown };
    } catch {
      // A body that is not JSON comes from a proxy that cannot reach the server either.
      throw new ApiError(UNREACHABLE, "The server does not respond.");
    } finally {
      clearTimeout(timer);
      this.signal.removeEventListener("abort", abort);
    }
  }
}
