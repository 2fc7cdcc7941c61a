export type Query = Record<string, string | number | boolean | undefined>;

/** Returns "?a=1&b=2" without the fields that are empty or false, or "" if none is left. */
export function encodeQuery(query: Query): string {
  const fields = Object.entries(query).flatMap(([name, value]) =>
    // Slashes are legal in a query, and lock names are easier to read with them.
    value ? [`${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`] : [],
  );
  return fields.length === 0 ? "" : `?${fields.join("&")}`;
}
