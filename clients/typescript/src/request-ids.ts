// Request IDs, and the watermark that lets the server forget them (rule C5).
import { randomUUID } from "node:crypto";

import type * as wire from "./wire.js";

export interface RequestIdentity {
  /** The fields that every attempt of the request carries. */
  fields: { request_id: string; client: wire.ClientContext };
  /** Declares that the request will never be sent again. */
  finish: () => void;
}

export class RequestIds {
  readonly #clientId = randomUUID();
  /** A set keeps the order of insertion, so its first entry is the lowest. */
  readonly #unfinished = new Set<number>();
  #last = 0;

  begin(): RequestIdentity {
    const sequence = ++this.#last;
    const lowest = this.#unfinished.values().next().value ?? sequence;
    this.#unfinished.add(sequence);
    const client = {
      client_id: this.#clientId,
      sequence: String(sequence),
      answered_below: String(lowest),
    };
    return {
      fields: { request_id: randomUUID(), client },
      finish: () => this.#unfinished.delete(sequence),
    };
  }
}
