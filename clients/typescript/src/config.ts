// Combines a client's options with the environment, and checks them.
import { hostname } from "node:os";
import type { SecureContext } from "node:tls";
import { inspect } from "node:util";

import {
  certificateSource,
  fixedToken,
  tokenFromFile,
  tokenFromFunction,
  type TokenSource,
} from "./credentials.js";
import { checkCleartextToken, type Endpoint, parseEndpoints } from "./endpoints.js";
import { InvalidArgumentError } from "./errors.js";
import type { AttemptEvent, ClientOptions, EndpointOrder, StateEvent } from "./options.js";
import { readProfile } from "./profile.js";

export interface Config {
  /** Are in the listed order. */
  endpoints: Endpoint[];
  endpointOrder: EndpointOrder;
  namespace: string;
  owner: string;
  tokens: TokenSource;
  /** Is undefined without TLS. */
  certificates: (() => SecureContext) | undefined;
  /** There is a token that must not leave the machine, because it would travel without TLS, unasked. */
  keepsTokenLocal: boolean;
  timeoutMs: number;
  attemptTimeoutMs: number;
  onAttempt: ((event: AttemptEvent) => void) | undefined;
  onStateChange: ((event: StateEvent) => void) | undefined;
}

type Variables = (name: string) => string | undefined;

const CLIENT_OPTIONS = [
  ...["profile", "endpoints", "endpointOrder", "namespace", "owner", "token", "tokenFile", "tls"],
  ...["timeoutMs", "attemptTimeoutMs", "onAttempt", "onStateChange"],
];

export function resolveConfig(options: ClientOptions, env: NodeJS.ProcessEnv): Config {
  checkOptionNames(options, CLIENT_OPTIONS);
  const inherited: Variables = (name) => (env[name] === "" ? undefined : env[name]);
  const { variable, tls, hasProfileEndpoints } = applyProfile(options, inherited);
  const list = options.endpoints ?? variable("HOLDFAST_ENDPOINTS") ?? "127.0.0.1:7420";
  const { endpoints, https, http } = parseEndpoints([list].flat().join(","));
  const tokens = resolveTokens(options, variable);
  const certificates = resolveTls(tls, https, variable);
  const hasToken =
    (options.token ?? options.tokenFile ?? variable("HOLDFAST_TOKEN_FILE")) !== undefined;
  // A profile that leaves TLS off says so, but only for its own endpoints.
  const allowsCleartext = http || tls === false || hasProfileEndpoints;
  const keepsTokenLocal = hasToken && certificates === undefined && !allowsCleartext;
  if (keepsTokenLocal) endpoints.forEach(checkCleartextToken);
  return {
    endpoints,
    endpointOrder: resolveEndpointOrder(options, variable),
    namespace: options.namespace ?? variable("HOLDFAST_NAMESPACE") ?? "default",
    owner: options.owner ?? `${hostname().slice(0, 100)}:${process.pid}`,
    tokens,
    certificates,
    keepsTokenLocal,
    timeoutMs: checkDuration("timeoutMs", options.timeoutMs ?? 10_000, 1),
    attemptTimeoutMs: checkDuration("attemptTimeoutMs", options.attemptTimeoutMs ?? 3000, 1),
    onAttempt: isolate(options.onAttempt),
    onStateChange: isolate(options.onStateChange),
  };
}

/**
 * Returns the variables and the option `tls` with the settings of the profile, if there is one. The
 * option `profile` replaces the variables, and `HOLDFAST_PROFILE` supplies only the unset ones.
 */
function applyProfile(
  { profile: option = "", endpoints, tls }: ClientOptions,
  inherited: Variables,
): { variable: Variables; tls: ClientOptions["tls"]; hasProfileEndpoints: boolean } {
  checkType("profile", option, "string");
  // Other endpoints may belong to another service, which must not get the profile's token.
  const hasEndpoints = (endpoints ?? inherited("HOLDFAST_ENDPOINTS")) !== undefined;
  const folder = option || (hasEndpoints ? undefined : inherited("HOLDFAST_PROFILE"));
  if (folder === undefined) return { variable: inherited, tls, hasProfileEndpoints: false };
  const profile = readProfile(folder);
  const settings: NodeJS.ProcessEnv = {
    HOLDFAST_ENDPOINTS: profile.endpoints,
    HOLDFAST_TOKEN_FILE: profile.tokenFile,
    HOLDFAST_CA: profile.caFile,
  };
  return {
    variable: (name) =>
      option !== "" && name in settings ? settings[name] : (inherited(name) ?? settings[name]),
    tls: profile.tls ? (tls ?? true) : tls,
    hasProfileEndpoints: endpoints === undefined,
  };
}

function resolveEndpointOrder(options: ClientOptions, variable: Variables): EndpointOrder {
  const order = options.endpointOrder ?? variable("HOLDFAST_ENDPOINT_ORDER") ?? "random";
  if (order === "random" || order === "listed") return order;
  const source = options.endpointOrder === undefined ? "HOLDFAST_ENDPOINT_ORDER" : "endpointOrder";
  const problem = `${source} is ${inspect(order)}`;
  throw new InvalidArgumentError("endpointOrder", "random or listed", problem);
}

function resolveTokens({ token, tokenFile }: ClientOptions, variable: Variables): TokenSource {
  if (token !== undefined && tokenFile !== undefined) {
    throw new InvalidArgumentError("token", "no value with tokenFile", "there are two tokens");
  }
  if (typeof token === "function") return tokenFromFunction(token);
  const path = token === undefined ? (tokenFile ?? variable("HOLDFAST_TOKEN_FILE")) : undefined;
  return path === undefined ? fixedToken(token) : tokenFromFile(path);
}

function resolveTls(tls: ClientOptions["tls"], https: boolean, variable: Variables) {
  if (tls === false) {
    if (!https) return undefined;
    throw new InvalidArgumentError("tls", "true with https://", "an endpoint needs TLS");
  }
  const given = typeof tls === "object" ? tls : {};
  checkOptionNames(given, ["caFile", "certFile", "keyFile"]);
  const files = {
    caFile: given.caFile ?? variable("HOLDFAST_CA"),
    certFile: given.certFile ?? variable("HOLDFAST_CERT"),
    keyFile: given.keyFile ?? variable("HOLDFAST_KEY"),
  };
  const hasFiles = Object.values(files).some((path) => path !== undefined);
  return tls !== undefined || https || hasFiles ? certificateSource(files) : undefined;
}

/** Returns a function that calls the hook, and neither throws nor leaves a rejected promise. */
function isolate<Event>(hook: ((event: Event) => unknown) | undefined) {
  if (hook === undefined) return undefined;
  return (event: Event): void => {
    new Promise((resolve) => resolve(hook(event))).catch(() => undefined);
  };
}

/** Without a type checker, `{ wait: 10 }` would otherwise silently mean not to wait. */
export function checkOptionNames(options: unknown, known: readonly string[]): void {
  if (typeof options !== "object" || options === null) {
    throw new InvalidArgumentError("options", "an object", "the options are not an object");
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new InvalidArgumentError("options", known.join(", "), `there is no option ${unknown}`);
  }
  const { signal } = options as { signal?: Partial<AbortSignal> };
  if (signal && signal.throwIfAborted === undefined) {
    throw new InvalidArgumentError("signal", "an AbortSignal", "signal has another type");
  }
}

export function checkDuration(field: string, value: number, leastMs: number): number {
  if (Number.isFinite(value) && value >= leastMs) return value;
  const limit = `a number of milliseconds from ${leastMs}`;
  throw new InvalidArgumentError(field, limit, `${field} is ${inspect(value)}`);
}

export function checkType(
  field: string,
  value: unknown,
  type: "string" | "function" | "boolean",
): void {
  if (typeof value === type) return;
  throw new InvalidArgumentError(field, `a ${type}`, `${field} has the type ${typeof value}`);
}
