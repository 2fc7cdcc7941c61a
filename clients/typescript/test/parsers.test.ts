import assert from "node:assert/strict";
import { test } from "node:test";

import { Failover, parseEndpoints } from "../src/endpoints.js";
import { InvalidArgumentError } from "../src/index.js";
import { EventParser, type ServerSentEvent } from "../src/sse.js";
import { seededRandom } from "./support.js";

function addresses(text: string): string[] {
  return parseEndpoints(text).endpoints.map((endpoint) => endpoint.address);
}

function randomText(random: (below: number) => number, pieces: string[], most: number): string {
  return Array.from({ length: random(most) }, () => pieces[random(pieces.length)]).join("");
}

test("endpoints have the syntax of the command line", () => {
  assert.deepEqual(addresses(" a, b:1;http://c/\ngrpc://[::1] dns:///d:2 unix:///e unix:f"), [
    ...["a:7420", "b:1", "c:7420", "[::1]:7420", "d:2", "unix:/e", "unix:f"],
  ]);
  assert.equal(parseEndpoints("a,https://b").https, true);
  assert.equal(parseEndpoints("a,http://b").https, false);
  for (const text of [" ,", "a:0", "a:65536", "a:", ":1", "::1", "[::1", "a/b", "u@a", "unix:"]) {
    assert.throws(() => parseEndpoints(text), { code: "INVALID_ARGUMENT", field: "endpoints" });
  }
});

test("any text is either rejected or gives addresses that parse to themselves", () => {
  const random = seededRandom(2);
  const pieces = ["a", "1", "80", ":", ":", "[", "]", "/", ",", "unix:", "https://", "é", "\0"];
  let accepted = 0;
  for (let round = 0; round < 5000; round++) {
    let parsed: string[];
    try {
      parsed = addresses(randomText(random, pieces, 7));
    } catch (error) {
      assert.ok(error instanceof InvalidArgumentError);
      continue;
    }
    assert.deepEqual(addresses(parsed.join(",")), parsed);
    accepted++;
  }
  assert.ok(accepted > 100);
});

test("requests fail over together, and prefer a leader that has not failed lately", () => {
  const failover = new Failover(parseEndpoints("a,b,c").endpoints);
  const first = failover.current;
  failover.recordFailure(first, 0);
  failover.recordFailure(first, 0);
  for (let hint = 0; hint < 16; hint++) failover.preferLeader("a:7420", 29_999);
  failover.preferLeader("unknown:7420", 29_999);
  assert.equal(failover.current.address, "b:7420");
  failover.preferLeader("a:7420", 30_000);
  assert.equal(failover.current, first);
});

test("the event parser reads fields, comments and all three line ends", () => {
  const text = "\uFEFF: hello\n\nevent: a\r\ndata: 1\rdata:  é\nid: 5\n\ndata\n\ndata: partial\n";
  assert.deepEqual(new EventParser().push(Buffer.from(text)), [
    { type: "a", data: "1\n é", id: "5" },
    { type: "message", data: "", id: undefined },
  ]);
});

test("the events do not depend on where the chunks end", () => {
  const random = seededRandom(3);
  const pieces = ["data:", "event:", "id:", ":", " ", "x", "😀", "\n", "\n", "\r", "\r\n", "\n\n"];
  let count = 0;
  for (let round = 0; round < 2000; round++) {
    const bytes = Buffer.from(randomText(random, pieces, 60));
    if (bytes.length > 0) bytes[random(bytes.length)] = random(256);
    const parser = new EventParser();
    const events: ServerSentEvent[] = [];
    for (let at = 0; at < bytes.length;) {
      events.push(...parser.push(bytes.subarray(at, (at += random(5)))));
    }
    assert.deepEqual(events, new EventParser().push(bytes));
    count += events.length;
  }
  assert.ok(count > 500);
});

test("an endless event is an error", () => {
  assert.throws(() => new EventParser().push(Buffer.alloc(2 << 20, "x")), /longer than 1 MiB/);
});
