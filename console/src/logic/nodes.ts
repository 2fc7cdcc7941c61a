// Behind a load balancer, each response may come from another node of the cluster.

// A node that has not responded for this long has probably been taken out of the balancer.
const FORGET_AFTER_MS = 20_000;

/** The latest value of each node that has responded lately. */
export class RecentByNode<Value> {
  private readonly entries = new Map<string, { value: Value; at: number }>();

  get(node: string): Value | undefined {
    return this.entries.get(node)?.value;
  }

  /** Records a value at the time `now`, in milliseconds, and returns all, ordered by node. */
  update(node: string, value: Value, now: number): Value[] {
    this.entries.set(node, { value, at: now });
    for (const [name, { at }] of this.entries) {
      if (now - at > FORGET_AFTER_MS) {
        this.entries.delete(name);
      }
    }
    return [...this.entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, entry]) => entry.value);
  }
}
