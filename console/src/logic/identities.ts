import type { IdentityList, StoredIdentity } from "../api/identities";
import type { Page } from "./paging";

export interface ListedIdentity extends StoredIdentity {
  source: "file" | "log";
}

/** Joins the two lists of a response. Each row records which one it came from. */
export function toIdentityPage(list: IdentityList): Page<ListedIdentity> {
  return {
    rows: [
      ...list.file_identities.map((each): ListedIdentity => ({ ...each, source: "file" })),
      ...list.identities.map((each): ListedIdentity => ({ ...each, source: "log" })),
    ],
    next: list.next_page_token,
  };
}
