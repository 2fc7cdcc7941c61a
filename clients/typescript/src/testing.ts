// The entry `holdfast-client/testing`, for the tests of applications.
export { MemoryService } from "./testing/memory-service.js";
export type { PoolOptions } from "./testing/pools.js";
export { startServer } from "./testing/server.js";
export type { TestServer } from "./testing/server.js";
