export const PAGE_ROWS = 50;

// One request examines 10,000 entries, so this covers a million. The user can then continue.
const REQUESTS_PER_PAGE_MAX = 100;

export interface Page<Row> {
  rows: Row[];
  /** The token of the next page, or "" at the end of the list. */
  next: string;
}

/** Fetches at most `size` rows. It may return fewer, or none, although the list goes on. */
export type Source<Row> = (token: string, size: number) => Promise<Page<Row>>;

/** Follows the tokens until the page is full or the list ends. */
export async function fillPage<Row>(
  source: Source<Row>,
  token = "",
  size = PAGE_ROWS,
): Promise<Page<Row>> {
  const rows: Row[] = [];
  let next = token;
  for (let requests = 0; requests < REQUESTS_PER_PAGE_MAX; requests++) {
    // Asking only for the missing rows makes the last token point right behind the page.
    const page = await source(next, size - rows.length);
    rows.push(...page.rows);
    next = page.next;
    if (next === "" || rows.length >= size) {
      break;
    }
  }
  return { rows, next };
}

/** Joins lists into one. Its tokens have the form "POSITION:TOKEN". */
export function chain<Row>(sources: Source<Row>[]): Source<Row> {
  return async (token, size) => {
    const [, digits = "0", inner = ""] = /^(\d+):(.*)$/s.exec(token) ?? [];
    const position = Number(digits);
    const page = (await sources[position]?.(inner, size)) ?? { rows: [], next: "" };
    if (page.next !== "") {
      return { rows: page.rows, next: `${position}:${page.next}` };
    }
    return { rows: page.rows, next: position + 1 < sources.length ? `${position + 1}:` : "" };
  };
}
