import type { Namespace } from "../api/admin";
import type { Api } from "../api/client";
import type { Query } from "../api/query";
import { fillPage, type Page, type Source } from "../logic/paging";
import { type Polled, usePoll } from "./polling";
import { useRoute } from "./router";

const NAMESPACES_MS = 5_000;

/** Polls the page of a list that the URL selects. */
export function useList<Row>(
  list: (api: Api, query: Query) => Source<Row>,
  query: Query,
  size?: number,
): Polled<Page<Row>> {
  const { page } = useRoute().params;
  return usePoll([query, page], (api) => fillPage(list(api, query), page, size));
}

/** Polls the namespaces rarely, which is enough for a filter's options. */
export function useNamespaces(intervalMs = NAMESPACES_MS): Polled<Namespace[]> {
  return usePoll([], async (api) => (await api.get("/v1/namespaces/list")).namespaces, intervalMs);
}
