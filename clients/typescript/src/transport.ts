// Sends single HTTP requests on pooled connections. It knows nothing about retries.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import type { SecureContext } from "node:tls";

import type { Endpoint } from "./endpoints.js";

export interface HttpRequest {
  endpoint: Endpoint;
  path: string;
  headers: http.OutgoingHttpHeaders;
  /** A request with a body is a POST, and one without is a GET. */
  body?: string;
  /** Asks for a TCP connection of its own, which a load balancer routes again. */
  newConnection?: boolean;
}

export interface HttpResponse {
  status: number;
  headers: http.IncomingHttpHeaders;
  text: string;
}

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

export function readResponse(message: http.IncomingMessage): Promise<HttpResponse> {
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

/** One request and its response. Only the caller's timer keeps the process alive meanwhile. */
export class Exchange {
  readonly response: Promise<HttpResponse>;
  /** Whether the server may have received the request. */
  written = false;
  readonly #keepsConnection: boolean;
  #request: http.ClientRequest | undefined;
  #fail!: (error: Error) => void;
  #failed = false;

  constructor(start: () => http.ClientRequest, keepsConnection: boolean) {
    this.#keepsConnection = keepsConnection;
    this.response = new Promise((resolve, reject) => {
      this.#fail = (error) => {
        this.#failed = true;
        reject(error);
      };
      this.#send(start, resolve);
    });
  }

  /** Stops waiting for the response, unless the exchange has already failed. */
  abandon(why: string): void {
    if (this.#failed) return;
    this.#fail(new Error(why));
    if (this.#keepsConnection) {
      // The request runs on, and its connection returns to the pool after the response.
      this.written = true;
    } else {
      this.#request?.destroy();
    }
  }

  #send(start: () => http.ClientRequest, resolve: (response: HttpResponse) => void): void {
    const request = (this.#request = start());
    request.on("socket", (socket: Socket) => {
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
      if (request.reusedSocket && !this.written && !this.#failed) {
        // The server had closed this idle connection, which says nothing about its health.
        this.#send(start, resolve);
        return;
      }
      if (REJECTED_CERTIFICATE.test(error.code ?? "")) this.written = false;
      this.#fail(error);
    });
  }
}

export class Transport {
  readonly #tcp: http.Agent;
  readonly #tcpStreams: http.Agent;
  // An agent releases the locks of a closed connection, so this pool never closes one (rule C17).
  readonly #unix = new http.Agent({ keepAlive: true, maxFreeSockets: Infinity });
  readonly #unixStreams = new http.Agent();
  readonly #retired = new WeakSet<Socket>();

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
  }

  send(request: HttpRequest): Exchange {
    const onSocket = "socketPath" in request.endpoint;
    const tcp = request.newConnection === true ? this.#tcpStreams : this.#tcp;
    return new Exchange(() => start(request, onSocket ? this.#unix : tcp), onSocket);
  }

  /** Closes the idle TCP connections now, and those that are in use after their responses. */
  retireConnections(): void {
    for (const socket of Object.values(this.#tcp.freeSockets).flat()) socket?.destroy();
    for (const socket of Object.values(this.#tcp.sockets).flat()) {
      if (socket === undefined || this.#retired.has(socket)) continue;
      this.#retired.add(socket);
      socket.once("free", () => socket.destroy());
    }
  }

  /** Starts a request on a connection of its own, which ends with the response. */
  openStream(request: HttpRequest): http.ClientRequest {
    return start(request, "socketPath" in request.endpoint ? this.#unixStreams : this.#tcpStreams);
  }

  close(): void {
    for (const agent of [this.#tcp, this.#tcpStreams, this.#unix, this.#unixStreams]) {
      agent.destroy();
    }
  }
}

function start({ endpoint, path, headers, body }: HttpRequest, agent: http.Agent) {
  const target =
    "socketPath" in endpoint
      ? { socketPath: endpoint.socketPath }
      : { host: endpoint.host, port: endpoint.port };
  const method = body === undefined ? "GET" : "POST";
  const protocol = agent instanceof TlsAgent ? https : http;
  const request = protocol.request({ ...target, method, path, headers, agent });
  request.once("socket", (socket) => {
    if (!request.reusedSocket) socket.setNoDelay(true).setKeepAlive(true, TCP_KEEPALIVE_MS);
  });
  return request.end(body);
}
