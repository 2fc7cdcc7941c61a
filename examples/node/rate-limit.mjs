// Rate limit middleware for Express. rate-limit-demo.mjs shows how to use it.

/**
 * Takes one token from each pool for the key of each request. A request without a key gets a 401.
 *
 * @param {import("holdfast-client").Client} client
 * @param {object} options
 * @param {string[]} options.pools
 * @param {(request: import("express").Request) => string | undefined} options.key
 * @param {"allow" | "deny"} [options.onUnavailable]
 * @param {number} [options.timeoutMs]
 * @returns {import("express").RequestHandler}
 */
export function rateLimit(client, { pools, key: keyOf, onUnavailable = "allow", timeoutMs = 500 }) {
  return (request, response, next) => {
    // A browser sends a CORS preflight by itself, and without the API key.
    if (request.method === "OPTIONS" && request.get("Access-Control-Request-Method")) return next();
    const key = keyOf(request);
    if (!key) return void response.status(401).type("text").send("The request has no API key.\n");
    const prices = pools.map((pool) => ({ pool, key, hashKey: true }));
    client
      .allowAll(prices, { timeoutMs, onUnavailable })
      .then(({ allowed, counted, headers }) => {
        response.set(headers);
        if (allowed) return next();
        response.status(counted ? 429 : 503);
        response.type("text").send("Try again later.\n");
      })
      .catch(next);
  };
}
