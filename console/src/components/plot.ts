// Configures uPlot, which draws on a canvas and therefore cannot use CSS variables itself.
import uPlot from "uplot";
import { formatTime } from "../logic/format";

const HEIGHT = 168;
// A young chart fills this span first, and then grows.
const SPAN_SECONDS_MIN = 20;
const TIME_STEPS = [5, 10, 15, 30, 60, 120, 300];
const SERIES_COLORS = 6;

export interface Look {
  /** The name of a CSS variable. */
  color: string;
  /** Areas are stacked on each other, and must come before the lines. */
  shape: "area" | "line" | "dashed";
}

export function seriesColor(position: number): string {
  return `--series-${(position % SERIES_COLORS) + 1}`;
}

export function createPlot(
  element: HTMLElement,
  looks: Look[],
  format: (value: number) => string,
  onHover: (position: number | null) => void,
): uPlot {
  const style = getComputedStyle(element);
  const resolve = (name: string) => style.getPropertyValue(name).trim();
  const axis = {
    stroke: resolve("--muted"),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
  };
  const areas = looks.filter((look) => look.shape === "area").length;
  const options: uPlot.Options = {
    width: element.clientWidth,
    height: HEIGHT,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    hooks: { setCursor: [(plot) => onHover(plot.cursor.idx ?? null)] },
    scales: {
      x: {
        time: false,
        range: (_, first, last) => [Math.min(first, last - SPAN_SECONDS_MIN), last],
      },
      y: { range: (_, _lowest, highest) => [0, highest > 0 ? highest * 1.15 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        gap: 10,
        space: 90,
        incrs: TIME_STEPS,
        grid: { show: false },
        values: (_, times) => times.map((time) => formatTime(time * 1000, new Date(time * 1000))),
      },
      {
        ...axis,
        size: 60,
        space: 32,
        grid: { stroke: resolve("--line"), width: 1 },
        values: (_, values) => values.map(format),
      },
    ],
    // Each area is filled only down to the one below it.
    bands: looks.slice(1, areas).map((_, position) => ({ series: [position + 2, position + 1] })),
    series: [
      {},
      ...looks.map(({ color, shape }) => ({
        stroke: resolve(color),
        // Two more hexadecimal digits make the color translucent.
        fill: shape === "area" ? `${resolve(color)}38` : undefined,
        dash: shape === "dashed" ? [5, 4] : undefined,
        width: 1.5,
        points: { show: false },
      })),
    ],
  };
  return new uPlot(options, [[], ...looks.map(() => [])], element);
}

export function fitPlot(plot: uPlot, element: HTMLElement): void {
  plot.setSize({ width: element.clientWidth, height: HEIGHT });
}
