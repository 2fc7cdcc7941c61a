// A parser for HTTP/1.1 responses. It does no I/O. Bytes are strings with one character for each
// byte, because Node searches and copies those much faster than small buffers.
import { HEADER_NAMES, type ResponseHeaders } from "./transport.js";

export interface ResponseHead {
  status: number;
  headers: ResponseHeaders;
  /** Whether the connection can carry another request after this response. */
  keepsAlive: boolean;
}

/** Receives the head and the body of a response. Interim responses and trailers are skipped. */
export interface ResponseSink {
  onHead(head: ResponseHead): void;
  onBody(bytes: string): void;
}

/** This also limits each line around the chunks of a body, and all trailers together. */
export const HEAD_BYTES_MAX = 64 << 10;

const HEAD = /^HTTP\/1\.[01] [1-9]\d\d(?: [^\r\n]*)?(?:\r\n[\w!#$%&'*+.^`|~-]+:[^\r\n]*)*$/;
const HEAD_START = "HTTP/1.";
const KNOWN_HEADER = new RegExp(`\\n(${HEADER_NAMES.join("|")}):([^\\r]*)`, "gi");
const CHUNK_SIZE = /^([\da-f]{1,12})[ \t]*(?:;[^\r\n]*)?$/i;
const LENGTH = /^\d{1,15}$/;
const CLOSE = /(?:^|,)\s*close\s*(?:,|$)/i;
const KEEP_ALIVE = /(?:^|,)\s*keep-alive\s*(?:,|$)/i;

type State = "head" | "body" | "chunkSize" | "chunk" | "chunkEnd" | "trailers" | "complete";

function malformed(problem: string): Error {
  return new Error(`the response is not valid HTTP: ${problem}`);
}

function parseHeaders(head: string): ResponseHeaders {
  const headers: ResponseHeaders = {};
  KNOWN_HEADER.lastIndex = 0;
  for (let match; (match = KNOWN_HEADER.exec(head)) !== null;) {
    const name = (match[1] as string).toLowerCase() as keyof ResponseHeaders;
    const value = (match[2] as string).trim();
    const earlier = headers[name];
    if (earlier === undefined) headers[name] = value;
    else if (name !== "retry-after") headers[name] = `${earlier}, ${value}`;
  }
  return headers;
}

/** Parses the response to one GET or POST. After an error, the connection is unusable. */
export class ResponseParser {
  readonly #sink: ResponseSink;
  #state: State = "head";
  /** What remains of the body or the chunk. It is infinite if the connection's end ends the body. */
  #bytesLeft = 0;
  /** An incomplete head or line. It is never searched again, which keeps the time linear. */
  #partial = "";
  /** The last bytes of `#partial`, in which a delimiter may have begun. */
  #tail = "";
  #trailerBytes = 0;
  /** The bytes of the current call that have not been parsed yet. */
  #input = "";

  constructor(sink: ResponseSink) {
    this.#sink = sink;
  }

  /**
   * Parses the next bytes, which may end anywhere. Returns undefined while the response is
   * incomplete, and then the number of bytes that have followed it.
   */
  push(bytes: string): number | undefined {
    this.#input = bytes;
    while (this.#state !== "complete") {
      if (this.#input === "") return undefined;
      if (this.#state === "head") this.#readHead();
      else if (this.#state === "body" || this.#state === "chunk") this.#readBody();
      else this.#readChunkLine();
    }
    return this.#input.length;
  }

  /** Whether the response would be complete if the connection ended now. */
  get endsWithConnection(): boolean {
    return this.#bytesLeft === Infinity;
  }

  /** Consumes the input up to the delimiter. Returns undefined if that has not arrived yet. */
  #readUntil(delimiter: string): string | undefined {
    const text = this.#tail + this.#input;
    const at = text.indexOf(delimiter);
    const end = at < 0 ? text.length : at + delimiter.length;
    const whole = this.#partial + text.slice(this.#tail.length, end);
    if (whole.length > HEAD_BYTES_MAX) throw malformed("its head or a line exceeds 64 KiB");
    this.#input = text.slice(end);
    this.#partial = at < 0 ? whole : "";
    this.#tail = at < 0 ? text.slice(1 - delimiter.length) : "";
    return at < 0 ? undefined : whole.slice(0, -delimiter.length);
  }

  #readHead(): void {
    // Another protocol may never send the end of a head.
    if (this.#partial.length < HEAD_START.length) {
      const start = (this.#partial + this.#input).slice(0, HEAD_START.length);
      if (!HEAD_START.startsWith(start)) throw malformed(`it does not begin with ${HEAD_START}`);
    }
    const head = this.#readUntil("\r\n\r\n");
    if (head === undefined) return;
    if (!HEAD.test(head)) throw malformed("its head is malformed");
    const status = Number(head.slice(9, 12));
    if (status === 101) throw malformed("it switches to another protocol");
    if (status < 200) return;
    const headers = parseHeaders(head);
    this.#beginBody(status, headers);
    const { connection = "" } = headers;
    const isPersistent = head[7] === "1" || KEEP_ALIVE.test(connection);
    const keepsAlive = isPersistent && !CLOSE.test(connection) && !this.endsWithConnection;
    this.#sink.onHead({ status, headers, keepsAlive });
  }

  #beginBody(status: number, headers: ResponseHeaders): void {
    const { "content-length": length, "transfer-encoding": encoding } = headers;
    if (length !== undefined && (encoding !== undefined || !LENGTH.test(length))) {
      throw malformed("its length is malformed or ambiguous");
    }
    if (status === 204 || status === 304) {
      this.#state = "complete";
    } else if (encoding === undefined) {
      this.#bytesLeft = length === undefined ? Infinity : Number(length);
      this.#state = this.#bytesLeft === 0 ? "complete" : "body";
    } else if (encoding.toLowerCase() === "chunked") {
      this.#state = "chunkSize";
    } else {
      throw malformed("its transfer encoding is not supported");
    }
  }

  #readBody(): void {
    const bytes = this.#input.slice(0, this.#bytesLeft);
    this.#input = this.#input.slice(bytes.length);
    this.#bytesLeft -= bytes.length;
    if (this.#bytesLeft === 0) this.#state = this.#state === "chunk" ? "chunkEnd" : "complete";
    this.#sink.onBody(bytes);
  }

  #readChunkLine(): void {
    const line = this.#readUntil("\r\n");
    if (line === undefined) return;
    if (this.#state === "chunkSize") {
      const digits = CHUNK_SIZE.exec(line)?.[1];
      if (digits === undefined) throw malformed("the size of a chunk is malformed");
      this.#bytesLeft = parseInt(digits, 16);
      this.#state = this.#bytesLeft === 0 ? "trailers" : "chunk";
    } else if (this.#state === "chunkEnd") {
      if (line !== "") throw malformed("a chunk is longer than its size");
      this.#state = "chunkSize";
    } else {
      this.#trailerBytes += line.length + 2;
      if (this.#trailerBytes > HEAD_BYTES_MAX) throw malformed("its trailers exceed 64 KiB");
      if (line === "") this.#state = "complete";
    }
  }
}
