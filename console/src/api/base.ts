/**
 * The server's root as the browser sees it, such as https://example.com/holdfast/ behind a proxy.
 * This script is ui/console.js below it.
 */
export const BASE = new URL("..", import.meta.url);

/** Returns the address of one of the server's paths, such as "/v1/status". */
export function urlOf(path: string): string {
  return BASE.origin + BASE.pathname + path.slice(1);
}
