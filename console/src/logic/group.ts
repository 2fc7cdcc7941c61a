import type { Lock, Process, Wait } from "../api/locks";

/** Groups items by a key, in the order in which the keys first appear. */
export function groupBy<Item>(items: Item[], keyOf: (item: Item) => string): Map<string, Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key) ?? [];
    group.push(item);
    groups.set(key, group);
  }
  return groups;
}

/** Returns a function for one pass over a list, which numbers the keys that repeat. */
export function distinctKeys<Item>(keyOf: (item: Item) => string): (item: Item) => string {
  const seen = new Map<string, number>();
  return (item) => {
    const key = keyOf(item);
    const count = (seen.get(key) ?? 0) + 1;
    seen.set(key, count);
    return `${count} ${key}`;
  };
}

export interface ProcessUse {
  key: string;
  /** It is absent for the locks and waits whose process the agent has not reported. */
  process?: Process;
  locks: Lock[];
  waits: Wait[];
}

/** Returns what each process holds and waits for, ordered by process ID. */
export function groupByProcess(locks: Lock[], waits: Wait[]): ProcessUse[] {
  const uses = new Map<string, ProcessUse>();
  const entryOf = (process: Process | undefined) => {
    const key = process ? `${process.host}/${process.pid}` : "";
    const use = uses.get(key) ?? { key, process, locks: [], waits: [] };
    uses.set(key, use);
    return use;
  };
  locks.forEach((lock) => entryOf(lock.holder?.process).locks.push(lock));
  waits.forEach((wait) => entryOf(wait.waiter.process).waits.push(wait));
  return [...uses.values()].sort((a, b) => (a.process?.pid ?? 0) - (b.process?.pid ?? 0));
}
