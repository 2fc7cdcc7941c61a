/** A 64-bit integer, which JSON carries as a string. */
export type Int64 = string;
/** A number of seconds with a unit, such as "1.5s". */
export type Duration = string;
/** A time in the format of RFC 3339. */
export type Timestamp = string;
/** An amount of quota in thousandths of a token. */
export type Millitokens = string;

/** One page of a list. The list ends when the token is empty. */
export interface Paged {
  next_page_token: string;
}
