// Uses every call of the Lease API through the official JavaScript client, with the kubeconfig in KUBECONFIG.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import * as k8s from "@kubernetes/client-node";

const config = new k8s.KubeConfig();
config.loadFromDefault();
const api = config.makeApiClient(k8s.CoordinationV1Api);
const { namespace } = config.getContextObject(config.getCurrentContext());
const lease = { name: "node", namespace };
const tokenOf = (object) => BigInt(object.metadata.annotations["holdfast/fencing-token"]);
const replace = (object, holderIdentity) =>
  api.replaceNamespacedLease({
    ...lease,
    body: { ...object, spec: { ...object.spec, holderIdentity, renewTime: new k8s.V1MicroTime() } },
  });

assert.match((await config.makeApiClient(k8s.VersionApi).getCode()).gitVersion, /holdfast/);
await assert.rejects(api.readNamespacedLease(lease), { code: 404 });
const spec = { holderIdentity: "a", leaseDurationSeconds: 300, acquireTime: new k8s.V1MicroTime() };
const first = await api.createNamespacedLease({ namespace, body: { metadata: { name: lease.name }, spec } });

const seen = [];
const progress = new EventEmitter();
const informer = k8s.makeInformer(config, `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, () =>
  api.listNamespacedLease({ namespace }),
);
for (const verb of ["add", "update", "delete"]) {
  informer.on(verb, (object) => {
    seen.push(`${verb} ${object.spec.holderIdentity}`);
    progress.emit(verb);
  });
}
informer.on("error", (error) => progress.emit("error", error));
const deleted = once(progress, "delete");
await informer.start();

await assert.rejects(replace(first, "b"), { code: 409 });
const renewed = await replace(first, "a");
assert.equal(tokenOf(renewed), tokenOf(first));
await assert.rejects(replace(first, "a"), { code: 409 });
const second = await replace(await replace(renewed, ""), "b");
assert.ok(tokenOf(second) > tokenOf(first));
assert.equal((await api.listLeaseForAllNamespaces()).items.length, 1);
await api.deleteNamespacedLease(lease);

await deleted;
assert.deepEqual(seen, ["add a", "update a", "update ", "update b", "delete b"]);
console.log("passed");
process.exit(0);
