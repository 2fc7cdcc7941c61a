import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeQuery } from "../../src/api/query";
import * as format from "../../src/logic/format";
import { readableName, revealHidden, toPlainText, utf8Length } from "../../src/logic/text";

test("durations have at most two units, and are never rounded up to the next", () => {
  const cases = {
    "0s": "0 s",
    "0.00025s": "0.25 ms",
    "0.350s": "350 ms",
    "0.9999s": "1 s",
    "4.2s": "4.2 s",
    "59.99s": "59.9 s",
    "60s": "1 min",
    "200s": "3 min 20 s",
    "3599.9s": "59 min 59 s",
    "3660s": "1 h 1 min",
    "90000s": "1 d 1 h",
  };
  for (const [duration, text] of Object.entries(cases)) {
    assert.equal(format.formatDuration(duration), text);
  }
  assert.equal(format.formatDuration(undefined), "0 s");
});

test("a window's boundary is in UTC, and has seconds only if they are not 0", () => {
  assert.equal(format.formatUtc("1798761600"), "Jan 1, 2027, 00:00 UTC");
  assert.equal(format.formatUtc("1798761599"), "Dec 31, 2026, 23:59:59 UTC");
});

test("a clock has tenths only below ten seconds, and stops at zero", () => {
  assert.deepEqual([-3, 2, 9.99, 10.7, 61.5].map(format.formatClock), [
    "0.0 s",
    "2.0 s",
    "9.9 s",
    "10 s",
    "1 min 1 s",
  ]);
});

test("measured numbers are short, and counts are exact", () => {
  const texts = [0, 0.001, 0.256, 7.77, 1234.5, 25_400].map(format.formatMeasure);
  assert.deepEqual(texts, ["0", "0", "0.26", "7.8", "1,235", "25.4K"]);
  assert.equal(format.formatCount("100000"), "100,000");
  assert.equal(format.plural("1", "lock"), "1 lock");
  assert.equal(format.plural(0, "lock"), "0 locks");
  assert.deepEqual([0, 1536, 2 ** 29].map(format.formatBytes), ["0 B", "1.5 KiB", "512 MiB"]);
});

test("a time has a date unless it is today", () => {
  const time = new Date(2026, 2, 4, 5, 6, 7);
  assert.equal(format.formatTime(time.toISOString(), time), "05:06:07");
  assert.equal(format.formatTime(time.getTime(), new Date(2026, 2, 5)), "Mar 4, 05:06:07");
});

test("a message becomes a sentence without changing a name", () => {
  assert.equal(format.toSentence("the disk is full"), "The disk is full.");
  assert.equal(format.toSentence("billing may not read x."), "billing may not read x.");
  assert.equal(format.toSentence(""), "");
});

test("hidden characters are replaced by their codes, and other text is kept", () => {
  assert.deepEqual(revealHidden("a\u202eb"), [
    { text: "a", code: false },
    { text: "U+202E", code: true },
    { text: "b", code: false },
  ]);
  assert.equal(toPlainText("\u200b\n\u3164\u{e0041}"), "[U+200B][U+000A][U+3164][U+E0041]");
  assert.equal(toPlainText("<b>שלום 😀</b>"), "<b>שלום 😀</b>");
  assert.equal(utf8Length("aש😀"), 7);
});

test("an escaped name becomes readable", () => {
  assert.equal(readableName("%55ser:alice%40example.com"), "User:alice@example.com");
  assert.equal(readableName("100%25%0a"), "100%25%0a");
  assert.equal(readableName("a%ff"), "a%ff");
});

test("a query leaves out empty fields and escapes the others", () => {
  assert.equal(encodeQuery({ a: "", b: undefined, c: false }), "");
  assert.equal(encodeQuery({ a: "x/%2F &+", b: 5, c: true }), "?a=x/%252F%20%26%2B&b=5&c=true");
});
