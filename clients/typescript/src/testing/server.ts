// A real server for the duration of a test.
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";

import { Client, createScope } from "../client.js";
import { messageOf, UnavailableError } from "../errors.js";
import type { ClientOptions } from "../options.js";
import { waitAtMost } from "../waiting.js";

export interface TestServer extends AsyncDisposable {
  /** The server's `HOST:PORT`. */
  readonly endpoint: string;
  /** Returns a new client of this server. It ignores `endpoints` and the `HOLDFAST_*` variables. */
  readonly client: (options?: ClientOptions) => Client;
  /** Closes those clients, stops the server and removes its data. */
  readonly stop: () => Promise<void>;
}

const START_TIMEOUT_MS = 60_000;

/**
 * Starts the program `HOLDFAST_BINARY`, or else `holdfast` from the path, as a server on a free
 * port. It ends with `stop`, or at the latest when the process exits.
 *
 * @throws UnavailableError if the program is missing or does not become ready.
 */
export async function startServer(): Promise<TestServer> {
  const { HOLDFAST_BINARY: binary = "" } = process.env;
  const program = binary === "" ? "holdfast" : binary;
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith("HOLDFAST_")),
  );
  const folder = await mkdtemp(join(tmpdir(), "holdfast-"));
  const words = ["server", "--data-dir", join(folder, "data"), "--listen", "127.0.0.1:0"];
  const child = spawn(program, words, { env, stdio: ["ignore", "ignore", "pipe"] });
  const exited = new Promise((resolve) => child.once("exit", resolve).once("error", resolve));
  const kill = () => child.kill("SIGKILL");
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  const cleanUpAtExit = () => {
    kill();
    remove();
  };
  const clients: Client[] = [];
  const stop = async () => {
    await Promise.all(clients.map((client) => client.close()));
    child.ref();
    kill();
    await exited;
    remove();
    cleanups.delete(cleanUpAtExit);
  };
  cleanups.add(cleanUpAtExit);
  if (!process.listeners("exit").includes(runCleanups)) process.on("exit", runCleanups);

  let endpoint: string;
  try {
    endpoint = await awaitEndpoint(child);
  } catch (cause) {
    await stop();
    const advice = "install holdfast on the PATH, or set HOLDFAST_BINARY to the program";
    throw new UnavailableError(`cannot start ${program} (${advice}): ${messageOf(cause)}`, {
      cause,
    });
  }
  // A test that forgets to stop the server must still end.
  child.unref();
  if (child.stderr instanceof Socket) child.stderr.unref();
  const client = (options: ClientOptions = {}) => {
    const created = new Client(createScope({ ...options, endpoints: endpoint }, {}));
    clients.push(created);
    return created;
  };
  return { endpoint, client, stop, [Symbol.asyncDispose]: stop };
}

// All servers share one listener, since Node warns about more than ten.
const cleanups = new Set<() => void>();

function runCleanups(): void {
  for (const cleanUp of cleanups) cleanUp();
}

/** The server chooses its port, and names it in its log. */
async function awaitEndpoint(child: ChildProcessByStdio<null, null, Readable>): Promise<string> {
  let log = "";
  const ready = new Promise<string>((resolve, reject) => {
    const read = (text: string) => {
      log += text;
      const [, endpoint] = /holdfast is ready listen=(\S+)\s/.exec(log) ?? [];
      if (endpoint === undefined) return;
      // The rest of the log is discarded, so that a full pipe never blocks the server.
      child.stderr.off("data", read).resume();
      resolve(endpoint);
    };
    child.on("error", reject);
    child.on("close", (code, signal) =>
      reject(new Error(`it has ended with ${code ?? signal}\n${log}`)),
    );
    child.stderr.setEncoding("utf8").on("data", read);
  });
  const endpoint = await waitAtMost(ready, START_TIMEOUT_MS);
  if (endpoint === undefined)
    throw new Error(`it is not ready after ${START_TIMEOUT_MS} ms\n${log}`);
  return endpoint;
}
