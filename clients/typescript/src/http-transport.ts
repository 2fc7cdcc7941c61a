// Sends single HTTP requests on pooled connections. It knows nothing about retries.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import type { SecureContext } from "node:tls";

import { lacksDescriptor, NoDescriptorError, reserve, SPARES_TO_LEAVE } from "./descriptors.js";
import type {
  Exchange,
  HttpRequest,
  HttpResponse,
  Stream,
  StreamResponse,
  Transport,
} from "./transport.js";

// The server closes a connection after 60 s, which could cross a request on its way.
const IDLE_TIMEOUT_MS = 30_000;
const TCP_KEEPALIVE_MS = 10_000;
const RESPONSE_BYTES_MAX = 4 << 20;
// With TLS 1.3, the server rejects a client's certificate after the client has begun to write.
const REJECTED_CERTIFICATE = /^ERR_SSL_.*ALERT_.*(?:CERTIFICATE|UNKNOWN_CA)/;

/** Reads the TLS files again for each new connection. */
class TlsAgent extends https.Agent {
  readonly #certificates: () => SecureContext;

  constructor(options: http.AgentOptions, certificates: () => SecureContext) {
    // The server would serve gRPC to a client that offers h2. A resumed TLS session would keep an
    // old certificate in use.
    super({ ...options, ALPNProtocols: ["http/1.1"], maxCachedSessions: 0 });
    this.#certificates = certificates;
  }

  override createConnection(...[options, callback]: Parameters<https.Agent["createConnection"]>) {
    const withCertificates = { ...options, secureContext: this.#certificates() };
    return super.createConnection(withCertificates, callback);
  }
}

export function readResponse(message: StreamResponse): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    message.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > RESPONSE_BYTES_MAX) message.destroy(new Error("the response exceeds 4 MiB"));
    });
    message.on("error", reject);
    message.on("end", () => {
      const text = Buffer.concat(chunks).toString();
      resolve({ status: message.statusCode ?? 0, headers: message.headers, text });
    });
  });
}

/** How an exchange gets its connection, and what becomes of that. */
interface Route {
  start: () => http.ClientRequest;
  keepsConnection: boolean;
  sparesToLeave: number;
  discard: (socket: Socket) => void;
}

class HttpExchange implements Exchange {
  readonly response: Promise<HttpResponse>;
  written = false;
  readonly #route: Route;
  #request: http.ClientRequest | undefined;
  #socket: Socket | undefined;
  #fail!: (error: Error) => void;
  #failed = false;

  constructor(route: Route) {
    this.#route = route;
    this.response = new Promise((resolve, reject) => {
      this.#fail = (error) => {
        this.#failed = true;
        reject(error);
      };
      this.#send(resolve);
    });
  }

  abandon(why: string): void {
    if (this.#failed) return;
    this.#fail(new Error(why));
    if (this.#route.keepsConnection) {
      // The request runs on, and its connection returns to the pool after the response.
      this.written = true;
    } else {
      this.#request?.destroy();
    }
  }

  discardConnection(): void {
    if (this.#socket !== undefined) this.#route.discard(this.#socket);
  }

  #send(resolve: (response: HttpResponse) => void): http.ClientRequest {
    const request = (this.#request = this.#route.start());
    request.on("socket", (socket: Socket) => {
      this.#socket = socket;
      socket.unref();
      if (request.reusedSocket) {
        this.written ||= socket.writable && !socket.readableEnded;
      } else {
        const ready = "encrypted" in socket ? "secureConnect" : "connect";
        socket.once(ready, () => (this.written = true));
      }
    });
    request.on("response", (message) => {
      readResponse(message).then(resolve, this.#fail);
    });
    request.on("error", (error: NodeJS.ErrnoException) => {
      const isUnsent = !this.written && !this.#failed;
      if (isUnsent && request.reusedSocket) {
        // The server had closed this idle connection, which says nothing about its health.
        this.#send(resolve);
      } else if (isUnsent && lacksDescriptor(error)) {
        if (reserve.lend(this.#route.sparesToLeave, () => this.#send(resolve))) return;
        this.#fail(new NoDescriptorError({ cause: error }));
      } else {
        if (REJECTED_CERTIFICATE.test(error.code ?? "")) this.written = false;
        this.#fail(error);
      }
    });
    return request;
  }
}

/** Returns an exchange that has failed without an attempt to connect. */
function refuse(error: Error): Exchange {
  const ignore = () => undefined;
  return {
    response: Promise.reject(error),
    written: false,
    abandon: ignore,
    discardConnection: ignore,
  };
}

export class HttpTransport implements Transport {
  readonly isDown = false;
  readonly #tcp: http.Agent;
  readonly #tcpStreams: http.Agent;
  // An agent releases the locks of a closed connection, so this pool never closes one (rule C17).
  readonly #unix = new http.Agent({ keepAlive: true, maxFreeSockets: Infinity });
  readonly #unixStreams = new http.Agent();
  readonly #retired = new WeakSet<Socket>();
  /** The connections to an agent that stay open, but carry no more requests. */
  readonly #discarded = new Set<Socket>();
  /** The number of long polls for each lock. */
  readonly #waiters = new Map<string, number>();
  /** Whether the next connection waits for each address of its host without Node's own timeout. */
  #isPatient = false;

  constructor(certificates: (() => SecureContext) | undefined) {
    const createAgent = (options: http.AgentOptions) =>
      certificates ? new TlsAgent(options, certificates) : new http.Agent(options);
    this.#tcpStreams = createAgent({});
    this.#tcp = createAgent({
      keepAlive: true,
      keepAliveMsecs: TCP_KEEPALIVE_MS,
      maxFreeSockets: 128,
      timeout: IDLE_TIMEOUT_MS,
    });
    reserve.addUser();
  }

  send(request: HttpRequest): Exchange {
    const { waitsFor: name, isRenewal = false } = request;
    if (name === undefined) return this.#send(request, isRenewal ? "renewal" : "request");
    const kind = this.#waiters.has(name) ? "waiter" : "firstWaiter";
    // An idle connection serves a renewal as well as a spare descriptor does.
    const missing = SPARES_TO_LEAVE[kind] - reserve.fill();
    if (missing > 0 && idleSocketsOf(this.#agentFor(request)).length < missing) {
      return refuse(new NoDescriptorError());
    }
    const exchange = this.#send(request, kind);
    const finish = () => this.#countWaiters(name, -1);
    this.#countWaiters(name, 1);
    exchange.response.then(finish, finish);
    return exchange;
  }

  retireConnections(): void {
    for (const socket of idleSocketsOf(this.#tcp)) socket.destroy();
    for (const socket of Object.values(this.#tcp.sockets).flat()) {
      if (socket === undefined || this.#retired.has(socket)) continue;
      this.#retired.add(socket);
      socket.once("free", () => socket.destroy());
    }
  }

  openStream(request: HttpRequest): Stream {
    if (reserve.fill() < SPARES_TO_LEAVE.firstWaiter) throw new NoDescriptorError();
    const sent = this.#start(
      request,
      "socketPath" in request.endpoint ? this.#unixStreams : this.#tcpStreams,
    );
    const response = new Promise<StreamResponse>((resolve, reject) => {
      sent.on("response", resolve).on("error", (cause) => {
        reject(lacksDescriptor(cause) ? new NoDescriptorError({ cause }) : cause);
      });
    });
    return { response, close: () => sent.destroy() };
  }

  close(): void {
    for (const agent of [this.#tcp, this.#tcpStreams, this.#unix, this.#unixStreams]) {
      agent.destroy();
    }
    for (const socket of this.#discarded) socket.destroy();
    reserve.removeUser();
  }

  #agentFor({ endpoint, newConnection = false }: HttpRequest): http.Agent {
    if ("socketPath" in endpoint) return this.#unix;
    return newConnection ? this.#tcpStreams : this.#tcp;
  }

  #send(request: HttpRequest, kind: keyof typeof SPARES_TO_LEAVE): Exchange {
    const agent = this.#agentFor(request);
    const keepsConnection = agent === this.#unix;
    return new HttpExchange({
      start: () => this.#start(request, agent),
      keepsConnection,
      sparesToLeave: SPARES_TO_LEAVE[kind],
      discard: (socket) => (keepsConnection ? this.#setAside(socket) : socket.destroy()),
    });
  }

  #start({ endpoint, path, headers, body }: HttpRequest, agent: http.Agent): http.ClientRequest {
    const patience = this.#isPatient && { autoSelectFamilyAttemptTimeout: 2 ** 30 };
    const target =
      "socketPath" in endpoint
        ? { socketPath: endpoint.socketPath }
        : { host: endpoint.host, port: endpoint.port, ...patience };
    const method = body === undefined ? "GET" : "POST";
    const protocol = agent instanceof TlsAgent ? https : http;
    const request = protocol.request({ ...target, method, path, headers, agent });
    request.once("socket", (socket) => {
      if (request.reusedSocket) return;
      socket.setNoDelay(true).setKeepAlive(true, TCP_KEEPALIVE_MS);
      this.#isPatient = false;
    });
    // After a pause, Node gives up an address without looking whether it has connected (rule C23).
    request.once("error", (error) => (this.#isPatient ||= hasTimedOutAddress(error)));
    return request.end(body);
  }

  #countWaiters(name: string, change: number): void {
    const count = (this.#waiters.get(name) ?? 0) + change;
    if (count === 0) this.#waiters.delete(name);
    else this.#waiters.set(name, count);
  }

  /** Node has no function that takes an idle connection out of a pool without closing it. */
  #setAside(socket: Socket): void {
    const removeFromPool = () => {
      for (const idle of Object.values(this.#unix.freeSockets)) {
        if (idle?.includes(socket) === true) idle.splice(idle.indexOf(socket), 1);
      }
    };
    removeFromPool();
    this.#discarded.add(socket.once("free", removeFromPool));
  }
}

function hasTimedOutAddress(error: Error): boolean {
  const errors = error instanceof AggregateError ? (error.errors as NodeJS.ErrnoException[]) : [];
  return errors.some(({ code }) => code === "ETIMEDOUT");
}

function idleSocketsOf(agent: http.Agent): Socket[] {
  return Object.values(agent.freeSockets).flatMap((sockets) => sockets ?? []);
}
