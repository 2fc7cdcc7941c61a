// Serves an Express application behind two rate limits.
// usage: node rate-limit-demo.mjs PORT
import express from "express";
import { Client } from "holdfast-client";

import { rateLimit } from "./rate-limit.mjs";

const app = express();
app.use(
  rateLimit(new Client(), {
    pools: ["burst", "plan"],
    key: (request) => request.get("X-Api-Key"),
    onUnavailable: process.env.ON_UNAVAILABLE,
    timeoutMs: Number(process.env.DECISION_SECONDS ?? 0.5) * 1000,
  }),
);
app.all("/", (_, response) => response.type("text").send("Hello\n"));
app.listen(Number(process.argv[2] ?? 8000), "127.0.0.1");
