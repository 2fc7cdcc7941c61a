import { useEffect, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import { formatTime, NONE } from "../logic/format";
import { type Sample, stack } from "../logic/history";
import { Store, useStore } from "../state/store";
import { createPlot, fitPlot, type Look } from "./plot";
import { Text } from "./text";

const darkQuery = matchMedia("(prefers-color-scheme: dark)");
const darkMode = new Store(darkQuery.matches);
darkQuery.addEventListener("change", () => darkMode.set(darkQuery.matches));

export interface Series<Value> extends Look {
  label: string;
  pick: (value: Value) => number | null;
}

interface ChartProps<Value> {
  label: string;
  history: Sample<Value>[];
  series: Series<Value>[];
  /** It must be the same function in every render. */
  format: (value: number) => string;
}

function usePlot(looks: Look[], format: (value: number) => string) {
  const element = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<uPlot>();
  const [hovered, setHovered] = useState<number | null>(null);
  const dark = useStore(darkMode);
  const looksKey = JSON.stringify(looks.map(({ color, shape }) => ({ color, shape })));
  useEffect(() => {
    const container = element.current;
    if (container === null) {
      return;
    }
    const created = createPlot(container, JSON.parse(looksKey) as Look[], format, setHovered);
    const observer = new ResizeObserver(() => fitPlot(created, container));
    observer.observe(container);
    setPlot(created);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [looksKey, format, dark]);
  return { element, plot, hovered };
}

/** A chart over time. Its legend has the values as text: the newest, or those under the pointer. */
export function Chart<Value>({ label, history, series, format }: ChartProps<Value>) {
  const { element, plot, hovered } = usePlot(series, format);
  const columns = series.map(({ pick }) =>
    history.map(({ value }) => (value === null ? null : pick(value))),
  );
  useEffect(() => {
    // After the series have changed, the plot is replaced one render later.
    if (plot?.series.length === series.length + 1) {
      const areas = series.filter(({ shape }) => shape === "area").length;
      const times = history.map(({ time }) => time);
      plot.setData([times, ...stack(columns.slice(0, areas)), ...columns.slice(areas)]);
    }
  });
  const textOf = (value: number | null | undefined) =>
    typeof value === "number" ? format(value) : NONE;
  const peaks = series.map((each, position) => {
    const values = columns[position]?.filter((value) => value !== null) ?? [];
    return `${each.label} ${values.length === 0 ? "none" : format(Math.max(...values))}`;
  });
  const hoveredTime = hovered === null ? undefined : history[hovered]?.time;
  return (
    <figure class="chart">
      <div
        class="plot"
        ref={element}
        role="img"
        aria-label={`${label}. Peaks: ${peaks.join(", ")}`}
      />
      <figcaption>
        {series.map((each, position) => (
          <span key={position} class="legend-entry">
            <span class={`swatch ${each.shape}`} style={{ color: `var(${each.color})` }} />
            <Text value={each.label} />{" "}
            <strong>{textOf(columns[position]?.at(hovered ?? -1))}</strong>
          </span>
        ))}
        <span class="legend-time">{hoveredTime && formatTime(hoveredTime * 1000)}</span>
      </figcaption>
    </figure>
  );
}
