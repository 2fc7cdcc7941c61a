// The URL holds the view, its filters and the selected object, so every page can be shared.
import { BASE } from "../api/base";
import { encodeQuery, type Query } from "../api/query";
import { Store, useStore } from "./store";

export interface Route {
  /** The path below /ui/, such as "locks". It is empty for the overview. */
  view: string;
  params: Partial<Record<string, string>>;
}

const HOME = `${BASE.pathname}ui`;

function readRoute(): Route {
  return {
    view: location.pathname.slice(HOME.length).replace(/^\/|\/$/g, ""),
    params: Object.fromEntries(new URLSearchParams(location.search)),
  };
}

const route = new Store(readRoute());
addEventListener("popstate", () => route.set(readRoute()));

export function useRoute(): Route {
  return useStore(route);
}

export function hrefOf(view: string, query: Query = {}): string {
  return `${HOME}${view === "" ? "" : "/"}${view}${encodeQuery(query)}`;
}

/** Returns the address of the present view with other filters, at its first page. */
export function hrefWith(changes: Query): string {
  return hrefOf(route.value.view, { ...route.value.params, page: undefined, ...changes });
}

/** With `replace`, the back button skips the present address, as it should while the user types. */
export function navigate(href: string, replace = false): void {
  if (replace || href === location.pathname + location.search) {
    history.replaceState(null, "", href);
  } else {
    history.pushState(null, "", href);
  }
  route.set(readRoute());
}
