import type { Identity } from "./admin";
import type { Paged, Timestamp } from "./scalars";

export interface Token {
  id: string;
  /** Is absent for a token in a configuration file. */
  added_at?: Timestamp;
}

/** An identity as the log or a configuration file defines it. */
export interface StoredIdentity extends Pick<Identity, "namespaces" | "allow"> {
  name: string;
  role: string;
  tokens: Token[];
  /** A removed identity has no rights, although its empty lists would otherwise mean "all". */
  removed: boolean;
  changed_at?: Timestamp;
}

export interface IdentityList extends Paged {
  identities: StoredIdentity[];
  /** Only the first page has them, in addition to the requested number of rows. */
  file_identities: StoredIdentity[];
}
