// Turns the events of a stream that reconnects into changes and leaders without repetitions.
import { checkOptionNames, checkType } from "./config.js";
import { parseObject, toChange, toLeader } from "./convert.js";
import { followStream } from "./event-stream.js";
import type { RequestOptions, WatchOptions } from "./options.js";
import type { Scope } from "./scope.js";
import type { ServerSentEvent } from "./sse.js";
import type { Leader, WatchEvent } from "./types.js";
import type * as wire from "./wire.js";

/** The position of a watch. Several changes can share a log position, and only the last has an ID. */
export class WatchCursor {
  #complete: string | undefined;
  #started = false;
  /** The changes after the complete position that have been delivered. */
  #delivered = 0;
  /** How many of those the current connection is still going to repeat. */
  #repeats = 0;

  constructor(afterIndex: string | undefined) {
    this.#complete = afterIndex === "0" ? undefined : afterIndex;
  }

  /** Returns the position after which a new connection starts. */
  resume(): string {
    this.#repeats = this.#delivered;
    return this.#complete ?? "0";
  }

  /** Returns the event to deliver, unless it is a repetition or of an unknown type. */
  accept({ data, id }: ServerSentEvent): WatchEvent | undefined {
    const { started_at, gap, event }: wire.WatchResponse = parseObject(data) ?? {};
    if (started_at !== undefined && !this.#started) {
      this.#started = true;
      return { type: "started", index: (this.#complete ??= started_at) };
    }
    if (gap?.index !== undefined) {
      this.#advance(gap.index);
      return { type: "gap", index: gap.index };
    }
    if (event === undefined) return undefined;
    const repeated = this.#repeats > 0;
    if (repeated) this.#repeats--;
    else this.#delivered++;
    if (id !== undefined) this.#advance(id);
    return repeated ? undefined : toChange(event);
  }

  #advance(index: string): void {
    this.#complete = index;
    this.#delivered = this.#repeats = 0;
  }
}

/** Drops the states that a new connection repeats, and those of a server that lags behind. */
export class LeaderFilter {
  #index = 0n;
  #highestToken = 0;
  #last: Leader | "vacant" | undefined;

  accept(response: wire.LeaderResponse): boolean {
    const leader = toLeader(response);
    const index = BigInt(response.index ?? 0);
    if (leader === undefined || leader.token <= this.#highestToken) {
      if (index < this.#index || this.#last === "vacant") return false;
      const { token, value } = this.#last ?? {};
      if (leader !== undefined && (leader.token !== token || leader.value === value)) return false;
    }
    this.#index = index;
    this.#highestToken = leader?.token ?? this.#highestToken;
    this.#last = leader ?? "vacant";
    return true;
  }
}

export async function* watch(scope: Scope, prefix: string, options: WatchOptions) {
  checkType("prefix", prefix, "string");
  checkOptionNames(options, ["exact", "afterIndex", "signal"]);
  const { exact = false, afterIndex, signal } = options;
  if (afterIndex !== undefined) checkType("afterIndex", afterIndex, "string");
  const cursor = new WatchCursor(afterIndex);
  const query = () => ({ prefix, exact: String(exact), after_index: cursor.resume() });
  for await (const event of followStream(scope, { operation: "locks/watch", query, signal })) {
    const accepted = cursor.accept(event);
    if (accepted !== undefined) yield accepted;
  }
}

export async function* observe(scope: Scope, name: string, options: RequestOptions) {
  checkType("name", name, "string");
  checkOptionNames(options, ["signal"]);
  const filter = new LeaderFilter();
  const query = () => ({ resource: name });
  const request = { operation: "elections/observe", query, signal: options.signal } as const;
  for await (const { type, data } of followStream(scope, request)) {
    const response = type === "leader" ? parseObject(data) : undefined;
    if (response !== undefined && filter.accept(response)) yield toLeader(response);
  }
}
