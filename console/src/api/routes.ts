// The response of each path that the console calls.
import type * as admin from "./admin";
import type { IdentityList } from "./identities";
import type * as locks from "./locks";
import type * as quota from "./quota";
import type * as regions from "./regions";
import type { Duration, Paged } from "./scalars";

export interface GetRoutes {
  "/v1/activity": admin.Activity;
  "/v1/hot-resources": { resources: admin.HotResource[]; window: Duration };
  "/v1/identities": IdentityList;
  "/v1/leader-changes": { changes: admin.LeaderChange[] };
  "/v1/locks/describe": locks.LockDescription;
  "/v1/locks/holders": Paged & { holders: locks.Holder[] };
  "/v1/locks/runs": Paged & { runs: locks.Run[] };
  "/v1/locks/search": Paged & { locks: locks.Lock[] };
  "/v1/locks/waits": Paged & { waits: locks.Wait[] };
  "/v1/members": { members: admin.Member[] };
  "/v1/namespaces/blocks": { blocks: admin.Block[] };
  "/v1/namespaces/list": { namespaces: admin.Namespace[] };
  "/v1/quota/central/describe": quota.CentralPool;
  "/v1/quota/central/list": Paged & { pools: quota.CentralPool[] };
  "/v1/quota/central/usage": Paged & { keys: quota.KeyUsage[] };
  "/v1/quota/describe": quota.LeasedPool;
  "/v1/quota/list": Paged & { pools: quota.LeasedPool[] };
  "/v1/regions/describe": regions.Regions;
  "/v1/sessions/list": Paged & { sessions: locks.Session[] };
  "/v1/status": admin.Status;
  "/v1/whoami": admin.Identity;
}

export interface PostRoutes {
  "/ui/login": { key: string };
  "/ui/logout": unknown;
  "/v1/locks/break": locks.BreakResult;
  "/v1/locks/break-holder": locks.BreakResult;
  "/v1/quota/central/set": quota.SetPoolResult;
  "/v1/quota/central/set-plans": quota.SetPoolResult;
  "/v1/quota/set": quota.SetPoolResult;
  "/v1/regions/plan-move": regions.MovePlan;
  "/v1/regions/steer": regions.SteerResult;
  "/v1/step-down": { stepping_down: boolean };
}
