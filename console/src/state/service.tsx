// What all views share: the identity, the status, the regions and the history of the rates.
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { Activity, Alarm, Identity, Status } from "../api/admin";
import { alarmsOf, type Regions } from "../api/regions";
import { toSeconds } from "../logic/format";
import { appendSample, type Sample } from "../logic/history";
import { FAST_MS, SLOW_MS } from "../logic/poller";
import { type Rates, ratesBetween } from "../logic/rates";
import { type Polled, usePoll } from "./polling";
import { useRoute } from "./router";

// Rates over a shorter time jump too much to be read.
const RATE_WINDOW_SECONDS = 3;

export interface Service {
  identity: Identity;
  status: Polled<Status>;
  regions: Polled<Regions>;
  activity: Polled<Activity>;
  rates: Sample<Rates>[];
  alarms: Alarm[];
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
  const recent = useRef<Activity[]>([]);
  return useHistory(activity, (reading) => {
    const ageOf = (old: Activity) => toSeconds(reading.uptime) - toSeconds(old.uptime);
    const previous = recent.current.at(-1);
    const window = recent.current.filter(
      (old) => ageOf(old) > 0 && ageOf(old) <= RATE_WINDOW_SECONDS,
    );
    recent.current = [...window, reading];
    const base = window[0] ?? previous;
    return base === undefined ? null : ratesBetween(base, reading);
  });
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
  const alarms = [...(status.data?.alarms ?? []), ...(regions.data ? alarmsOf(regions.data) : [])];
  const service = { identity: props.identity, status, regions, activity, rates, alarms };
  return <ServiceContext.Provider value={service}>{props.children}</ServiceContext.Provider>;
}
