// Keeps a few file descriptors in reserve, so that waiters cannot starve renewals (rule C23).
import { closeSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { devNull } from "node:os";

/**
 * How many spare descriptors each kind of request must leave to the more urgent kinds. The first
 * waiter for a lock ranks above the others, because that lock may be free.
 */
export const SPARES_TO_LEAVE = { renewal: 0, request: 4, firstWaiter: 8, waiter: 12 } as const;

/** A request was not sent for lack of a descriptor, which says nothing about its endpoint. */
export class NoDescriptorError extends Error {
  constructor(options?: ErrorOptions) {
    super("the process has no file descriptor left for a connection (EMFILE)", options);
  }
}

function isOverLimit(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "EMFILE" || code === "ENFILE";
}

/** Returns whether a connection has failed for lack of a descriptor. */
export function lacksDescriptor(error: NodeJS.ErrnoException): boolean {
  if (error.syscall !== "getaddrinfo") return isOverLimit(error);
  // A resolver that cannot open its files reports an unknown host.
  try {
    closeSync(openSync(devNull, "r"));
    return false;
  } catch (probeError) {
    return isOverLimit(probeError);
  }
}

class Reserve {
  readonly #spares: number[] = [];
  /** The sockets for which a spare has been closed, and which have not connected yet. */
  readonly #borrowers = new Set<Socket>();
  #users = 0;

  addUser(): void {
    this.#users++;
  }

  removeUser(): void {
    if (--this.#users > 0) return;
    for (const spare of this.#spares.splice(0)) closeSync(spare);
  }

  /** Fills the reserve as far as possible, and returns how many spares a waiter can count on. */
  fill(): number {
    if (this.#borrowers.size > 0) return 0;
    try {
      while (this.#spares.length < SPARES_TO_LEAVE.waiter) {
        this.#spares.push(openSync(devNull, "r"));
      }
    } catch (error) {
      // A sandbox may forbid the file, and then waiters must do without a reserve.
      if (!isOverLimit(error)) return Infinity;
    }
    return this.#spares.length;
  }

  /** Closes a spare and starts a request in its place, if more than `toLeave` are left. */
  lend(toLeave: number, start: () => Socket): boolean {
    const [spare] = this.#spares.splice(toLeave, 1);
    if (spare === undefined) return false;
    closeSync(spare);
    const socket = start();
    const forget = () => this.#borrowers.delete(socket);
    if (socket.connecting)
      this.#borrowers.add(socket.once("connect", forget).once("close", forget));
    return true;
  }
}

/** All clients share it, as they share the limit of their process. */
export const reserve = new Reserve();
