// What the overview says about the service. The alarms are the server's, so that the console,
// `holdfast status` and `holdfast doctor` agree, and a new code needs no change here.
import type { Alarm, Status } from "../api/admin";
import type { ApiError } from "../api/error";
import type { Regions } from "../api/regions";
import type { Tone } from "./words";

export interface ReportedAlarm extends Alarm {
  /** The nodes that report it, unless all that respond agree. */
  reporters?: string[];
}

/** Joins the alarms of the nodes behind one address. Each node reports only what it sees itself. */
export function mergeAlarms(statuses: Pick<Status, "alarms" | "node">[]): ReportedAlarm[] {
  return statuses.flatMap((status) =>
    status.alarms.flatMap((alarm) => {
      const agreeing = statuses.filter(({ alarms }) =>
        alarms.some(({ code, subject }) => code === alarm.code && subject === alarm.subject),
      );
      if (agreeing[0] !== status) {
        return [];
      }
      const reporters = agreeing.map(({ node }) => node?.name ?? "");
      return [agreeing.length === statuses.length ? alarm : { ...alarm, reporters }];
    }),
  );
}

/**
 * Returns why the service cannot be called healthy even if it has no alarm, or null. A check that
 * could not run has not passed.
 */
export function findDoubt(
  status: { data?: Pick<Status, "node">; error?: ApiError },
  regions: { data?: Pick<Regions, "region" | "renewed">; error?: ApiError },
): { tone: Tone; text: string } | null {
  const node = status.data?.node;
  if (status.error) {
    return { tone: "warning", text: "The health of the service is unknown right now." };
  }
  if (node?.leader === "") {
    return { tone: "warning", text: "The cluster is choosing a leader." };
  }
  // FAILED_PRECONDITION says that the cluster is not a region.
  if (regions.error && regions.error.reason !== "FAILED_PRECONDITION") {
    const text = `Alarms about regions could not be checked: ${regions.error.message}`;
    return { tone: "warning", text };
  }
  if (regions.data?.renewed === false) {
    const text = `Region ${regions.data.region} is not renewing its validity in the global tier.`;
    return { tone: "warning", text };
  }
  return node && !regions.data && !regions.error
    ? { tone: "neutral", text: "Checking for alarms…" }
    : null;
}
