// A parser for server-sent events.

export interface ServerSentEvent {
  type: string;
  data: string;
  /** The `id` field of this event itself. Unlike in a browser, earlier IDs do not carry over. */
  id: string | undefined;
}

const EVENT_LENGTH_MAX = 1 << 20;

export class EventParser {
  readonly #decoder = new TextDecoder();
  #partialLine = "";
  #afterCarriageReturn = false;
  #type = "";
  #data: string | undefined;
  #id: string | undefined;

  /** Returns the events that this chunk completes. A chunk may end anywhere. */
  push(chunk: Uint8Array): ServerSentEvent[] {
    let text = this.#decoder.decode(chunk, { stream: true });
    if (text === "") return [];
    if (this.#afterCarriageReturn && text.startsWith("\n")) text = text.slice(1);
    this.#afterCarriageReturn = text.endsWith("\r");

    const lines = (this.#partialLine + text).split(/\r\n|\r|\n/);
    this.#partialLine = lines.pop() ?? "";
    const events = lines.flatMap((line) => this.#readLine(line) ?? []);
    if (this.#partialLine.length + (this.#data?.length ?? 0) > EVENT_LENGTH_MAX) {
      throw new RangeError("an event of the stream is longer than 1 MiB");
    }
    return events;
  }

  #readLine(line: string): ServerSentEvent | undefined {
    if (line === "") return this.#finishEvent();
    const [, field, value = ""] = /^([^:]*)(?:: ?(.*))?$/s.exec(line) ?? [];
    if (field === "event") this.#type = value;
    if (field === "id") this.#id = value;
    if (field === "data") this.#data = this.#data === undefined ? value : `${this.#data}\n${value}`;
    return undefined;
  }

  #finishEvent(): ServerSentEvent | undefined {
    const [type, data, id] = [this.#type || "message", this.#data, this.#id];
    this.#type = "";
    this.#data = this.#id = undefined;
    return data === undefined ? undefined : { type, data, id };
  }
}
