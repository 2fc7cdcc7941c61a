import type { Status } from "../api/admin";
import { Text } from "../components/text";
import { plural } from "../logic/format";
import { ActionDialog, type Attempt, refusal } from "./dialog";
import { usePreview } from "./preview";

function Effects({ status }: { status: Status }) {
  const leader = status.node?.leader;
  if (!leader) {
    return <p>Nothing, because the cluster has no leader right now.</p>;
  }
  const standbys = status.node?.nodes.filter((node) => node.alive && node.name !== leader) ?? [];
  return (
    <ul>
      <li>
        Makes{" "}
        <strong>
          <Text value={leader} />
        </strong>{" "}
        stop leading, which ends epoch {status.epoch}.
      </li>
      <li>
        {standbys.length === 0 ? (
          <strong>No standby is alive to take over.</strong>
        ) : (
          <>
            Lets a standby take over: <Text value={standbys.map(({ name }) => name).join(" or ")} />
            .
          </>
        )}
      </li>
      <li>
        Keeps {plural(status.holds, "lock")} and {plural(status.sessions, "session")}. Requests
        pause until the next leader serves.
      </li>
    </ul>
  );
}

export function StepDownDialog() {
  const preview = usePreview("", (api) => api.get("/v1/status"));
  const run = async ({ api, previewed, reason }: Attempt<Status>) => {
    // With the epoch, only the leader that the user has seen can step down.
    const { stepping_down } = await api.post("/v1/step-down", { reason, epoch: previewed.epoch });
    if (!stepping_down) {
      preview.reload();
      throw refusal("That node no longer leads, so nothing was done. Check the new preview.");
    }
    return "The leader is stepping down.";
  };
  return (
    <ActionDialog
      title="Make the leader step down"
      confirmLabel="Step down"
      danger
      preview={preview}
      describe={(status) => <Effects status={status} />}
      possible={(status) => Boolean(status.node?.leader)}
      run={run}
    />
  );
}
