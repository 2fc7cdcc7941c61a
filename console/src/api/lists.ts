// Adapts the API's lists to the common form of logic/paging.
import { type ListedIdentity, toIdentityPage } from "../logic/identities";
import { chain, type Source } from "../logic/paging";
import type { Api } from "./client";
import type { Holder, Lock, LockName, Run, Session, Wait } from "./locks";
import type { Query } from "./query";
import type { CentralPool, KeyUsage, LeasedPool } from "./quota";

// A search that examines all that it may takes the server as long as this many usual requests.
const REQUESTS_PER_LONG_SCAN = 5;

export function locks(api: Api, query: Query): Source<Lock> {
  return async (page_token, page_size) => {
    const page = await api.get("/v1/locks/search", { ...query, page_token, page_size });
    if (page.next_page_token !== "" && page.locks.length < page_size) {
      api.requests += REQUESTS_PER_LONG_SCAN - 1;
    }
    return { rows: page.locks, next: page.next_page_token };
  };
}

export function holders(api: Api, query: Query): Source<Holder> {
  return async (page_token, page_size) => {
    const page = await api.get("/v1/locks/holders", { ...query, page_token, page_size });
    return { rows: page.holders, next: page.next_page_token };
  };
}

export function waits(api: Api, query: Query): Source<Wait> {
  return async (page_token, page_size) => {
    const page = await api.get("/v1/locks/waits", { ...query, page_token, page_size });
    return { rows: page.waits, next: page.next_page_token };
  };
}

export type Job = LockName & Run;

/** Lists the last success of each job. The API takes one prefix at a time. */
export function jobs(api: Api, namespace: string, prefixes: string[]): Source<Job> {
  return chain(
    prefixes.map((prefix) => async (page_token, page_size) => {
      const query = { namespace, prefix, last_only: true, page_token, page_size };
      const page = await api.get("/v1/locks/runs", query);
      return { rows: page.runs.map((run) => ({ ...run, namespace })), next: page.next_page_token };
    }),
  );
}

export function sessions(api: Api, query: Query): Source<Session> {
  return async (page_token, page_size) => {
    const page = await api.get("/v1/sessions/list", { ...query, page_token, page_size });
    return { rows: page.sessions, next: page.next_page_token };
  };
}

export function keys(api: Api, query: Query): Source<KeyUsage> {
  return async (page_token, page_size) => {
    const page = await api.read("/v1/quota/central/usage", { ...query, page_token, page_size });
    return { rows: page.keys, next: page.next_page_token };
  };
}

export function identities(api: Api, query: Query): Source<ListedIdentity> {
  return async (page_token, page_size) =>
    toIdentityPage(await api.get("/v1/identities", { ...query, page_token, page_size }));
}

export type ListedPool = { namespace: string } & (
  ({ mode: "leased" } & LeasedPool) | ({ mode: "central" } & CentralPool)
);

function poolsOfMode(
  api: Api,
  mode: ListedPool["mode"],
  namespace: string,
  prefix: string,
): Source<ListedPool> {
  const path = mode === "leased" ? "/v1/quota/list" : "/v1/quota/central/list";
  return async (page_token, page_size) => {
    const page = await api.get(path, { namespace, prefix, page_token, page_size });
    const rows = page.pools.map((pool) => ({ ...pool, namespace, mode }) as ListedPool);
    return { rows, next: page.next_page_token };
  };
}

/** The API lists pools for one namespace, prefix and mode at a time. This joins those lists. */
export function pools(api: Api, namespaces: string[], prefixes: string[]): Source<ListedPool> {
  return chain(
    namespaces.flatMap((namespace) =>
      prefixes.flatMap((prefix) => [
        poolsOfMode(api, "leased", namespace, prefix),
        poolsOfMode(api, "central", namespace, prefix),
      ]),
    ),
  );
}
