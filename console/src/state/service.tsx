// What all views share: the identity, the status, the regions and the history of the rates.
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Activity, Identity, Status } from "../api/admin";
import type { Regions } from "../api/regions";
import { mergeAlarms, type ReportedAlarm } from "../logic/health";
import { appendSample, type Sample } from "../logic/history";
import { RecentByNode } from "../logic/nodes";
import { FAST_MS, SLOW_MS } from "../logic/poller";
import { RateMeter, type Rates } from "../logic/rates";
import { type Polled, usePoll } from "./polling";
import { useRoute } from "./router";

export interface Service {
  identity: Identity;
  status: Polled<Status>;
  /** The latest status of each node that has responded lately. */
  statuses: Status[];
  /** Whether several nodes respond at this address. */
  balanced: boolean;
  regions: Polled<Regions>;
  activity: Polled<Activity>;
  rates: Sample<Rates>[];
  alarms: ReportedAlarm[];
}

const ServiceContext = createContext<Service | null>(null);

export function useService(): Service {
  const service = useContext(ServiceContext);
  if (service === null) {
    throw new Error("useService needs a ServiceProvider");
  }
  return service;
}

/** Records a sample for a chart whenever `source` is a new object. */
export function useHistory<Source, Value>(
  source: Source | undefined,
  measure: (source: Source) => Value | null,
): Sample<Value>[] {
  const [history, setHistory] = useState<Sample<Value>[]>([]);
  const latestMeasure = useRef(measure);
  latestMeasure.current = measure;
  useEffect(() => {
    if (source !== undefined) {
      const sample = { time: Date.now() / 1000, value: latestMeasure.current(source) };
      setHistory((old) => appendSample(old, sample));
    }
  }, [source]);
  return history;
}

function useRates(activity: Activity | undefined): Sample<Rates>[] {
  const [meter] = useState(() => new RateMeter());
  return useHistory(activity, (reading) => meter.record(reading, performance.now()));
}

function useStatusByNode({ data, at }: Polled<Status>): Status[] {
  const [recent] = useState(() => new RecentByNode<Status>());
  return useMemo(
    () => (data ? recent.update(data.node?.name ?? "", data, at) : []),
    [recent, data, at],
  );
}

export function ServiceProvider(props: { identity: Identity; children: ComponentChildren }) {
  const { view } = useRoute();
  const fastIn = (...views: string[]) => (views.includes(view) ? FAST_MS : SLOW_MS);
  const status = usePoll([], (api) => api.get("/v1/status"), fastIn(""));
  const activity = usePoll([], (api) => api.get("/v1/activity"), fastIn(""));
  // Only a cluster can be a region.
  const clustered = status.data?.node !== undefined;
  const regions = usePoll(
    clustered ? [] : null,
    (api) => api.get("/v1/regions/describe"),
    fastIn("", "regions"),
  );
  const rates = useRates(activity.data);
  const statuses = useStatusByNode(status);
  const balanced = statuses.length > 1;
  const alarms = [...mergeAlarms(statuses), ...(regions.data?.alarm_details ?? [])];
  const service = {
    identity: props.identity,
    status,
    statuses,
    balanced,
    regions,
    activity,
    rates,
    alarms,
  };
  return <ServiceContext.Provider value={service}>{props.children}</ServiceContext.Provider>;
}
