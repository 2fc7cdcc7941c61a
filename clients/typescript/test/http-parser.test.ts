import assert from "node:assert/strict";
import http from "node:http";
import { Duplex } from "node:stream";
import { test } from "node:test";

import { HEAD_BYTES_MAX, type ResponseHead, ResponseParser } from "../src/http-parser.js";
import { HEADER_NAMES } from "../src/transport.js";
import { seededRandom } from "./support.js";

type Random = ReturnType<typeof seededRandom>;
type Parsed = (ResponseHead & { body: string }) | "failed";

/** Parses the pieces, after which the connection ends. */
function parse(pieces: readonly string[]): Parsed {
  let head: ResponseHead | undefined;
  let body = "";
  const parser = new ResponseParser({
    onHead: (given) => (head = given),
    onBody: (bytes) => (body += bytes),
  });
  try {
    const isComplete = pieces.some((piece) => parser.push(piece) !== undefined);
    return head && (isComplete || parser.endsWithConnection) ? { ...head, body } : "failed";
  } catch (error) {
    assert.match(String(error), /is not valid HTTP/);
    return "failed";
  }
}

function parseWithNode(bytes: string): Promise<Parsed> {
  const socket = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const options = {
    headers: { connection: "keep-alive" },
    createConnection: () => socket,
  };
  return new Promise((resolve) => {
    const request = http.get(options, (message) => {
      const known = HEADER_NAMES.filter((name) => name in message.headers);
      const headers = Object.fromEntries(known.map((name) => [name, message.headers[name]]));
      const head = {
        status: message.statusCode ?? 0,
        headers,
        keepsAlive: request.shouldKeepAlive,
      };
      let body = "";
      message.on("data", (chunk: Buffer) => (body += chunk.toString("latin1")));
      message.on("end", () => resolve({ ...head, body })).on("error", () => resolve("failed"));
    });
    request.on("error", () => resolve("failed"));
    socket.push(bytes, "latin1");
    socket.push(null);
  });
}

function split(bytes: string, random: Random): string[] {
  const longest = [1, 5, 1000][random(3)] ?? 1;
  const pieces = [];
  for (let at = 0; at < bytes.length;) pieces.push(bytes.slice(at, (at += 1 + random(longest))));
  return pieces;
}

function randomResponse(random: Random): string {
  const pick = (...choices: string[]) => choices[random(choices.length)] ?? "";
  const several = (make: () => string) => Array.from({ length: random(4) }, make).join("");
  const header = (name: string, value: string) =>
    `${pick(name, name.toUpperCase())}:${pick("", " ", " \t")}${value}${pick("", " ")}\r\n`;
  const other = () =>
    header(
      pick("holdfast-leader", "retry-after", "ratelimit", "x-content-length", "content-lengths"),
      pick("7", "a:1", "\xe9 b", "content-length: 1"),
    );
  const data = () =>
    "x" + several(() => pick("\r\n", "\r\n\r\n", "0", "\xff\0", "HTTP/1.1 200 OK"));

  const interim = several(() =>
    pick("", "HTTP/1.1 100 Continue\r\n\r\n", `HTTP/1.1 103 \r\n${other()}\r\n`),
  );
  const status = pick(
    "200 OK",
    "200",
    "204 No Content",
    "304 ",
    "429 Slow \xe9",
    "502 Bad Gateway",
  );
  const connection = pick(
    "",
    header("connection", pick("close", "Keep-Alive", "x, Close", "closed")),
  );
  const head = `${interim}HTTP/1.${pick("1", "1", "0")} ${status}\r\n${several(other)}${connection}`;
  if (/^[23]04/.test(status)) return `${head}\r\n`;
  const body = several(data);
  const chunks = several(() => {
    const chunk = data();
    const size = chunk.length.toString(16);
    return `${pick(size, `00${size.toUpperCase()}`)}${pick("", ";a=b")}\r\n${chunk}\r\n`;
  });
  return pick(
    `${head}\r\n${body}`,
    `${head}${header("content-length", String(body.length))}\r\n${body}`,
    `${head}transfer-encoding: ${pick("chunked", "Chunked")}\r\n\r\n${chunks}0\r\n${several(other)}\r\n`,
  );
}

test("whole and cut responses are parsed as by node:http, however they are split", async () => {
  let failures = 0;
  for (let seed = 1; seed <= 500; seed++) {
    const random = seededRandom(Math.imul(seed, 0x9e3779b1));
    const whole = randomResponse(random);
    for (const bytes of [whole, whole.slice(0, whole.length - 1 - random(40))]) {
      const expected = await parseWithNode(bytes);
      if (bytes === whole) assert.notEqual(expected, "failed", JSON.stringify(bytes));
      else if (expected === "failed") failures++;
      assert.deepEqual(
        parse(split(bytes, random)),
        expected,
        `seed ${seed}: ${JSON.stringify(bytes)}`,
      );
    }
  }
  assert.ok(failures > 100 && failures < 500, `${failures} cut responses have failed`);
});

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}transfer-encoding: chunked\r\n\r\n`;
const newParser = () => new ResponseParser({ onHead: () => undefined, onBody: () => undefined });

test("a malformed or ambiguous response fails without waiting for more", () => {
  for (const bytes of [
    "-ERR",
    "HTTP/1.1 20 OK\r\n\r\n",
    "HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: h2c\r\n\r\n",
    `${OK}no colon\r\n\r\n`,
    `${OK}content-length : 0\r\n\r\n`,
    `${OK}content-length: -1\r\n\r\n`,
    `${OK}content-length: 1\r\ncontent-length: 2\r\n\r\n`,
    `${OK}content-length: 5\r\ntransfer-encoding: chunked\r\n\r\n`,
    `${OK}transfer-encoding: gzip, chunked\r\n\r\n`,
    `${CHUNKED}x\r\n`,
    `${CHUNKED}1\r\nab\r\n`,
  ]) {
    assert.throws(() => newParser().push(bytes), /is not valid HTTP/, bytes);
  }
});

test("a head, a line and the trailers have a limit", () => {
  const head = (length: number) => `${OK}a: `.padEnd(length - 4, "b") + "\r\n\r\n";
  assert.notEqual(parse(head(HEAD_BYTES_MAX).split("")), "failed");
  for (const bytes of [
    head(HEAD_BYTES_MAX + 1),
    OK + "a".repeat(HEAD_BYTES_MAX),
    `${CHUNKED}1;${"a".repeat(HEAD_BYTES_MAX)}`,
    `${CHUNKED}0\r\n${"a: b\r\n".repeat(HEAD_BYTES_MAX / 4)}`,
  ]) {
    assert.throws(() => newParser().push(bytes), /64 KiB/);
  }
});

test("the parser counts the bytes that follow a response", () => {
  assert.equal(newParser().push(`${OK}content-length: 2\r\n\r\n{}abc`), 3);
  assert.equal(newParser().push(`${CHUNKED}0\r\n\r\n`), 0);
});
