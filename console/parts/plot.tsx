/** Draws amounts over time. Floats place the marks; the caption shows the exact amounts at the pointer. */
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Day } from "../api.ts";
import type { Book } from "../book.ts";
import { dayAt, dayMs, dayText, monthStart } from "../days.ts";

interface Props {
  book: Book;
  /** One for each point. */
  labels: readonly string[];
  /** With them, it draws one series as a line. Otherwise it draws two as bars. */
  days?: readonly Day[];
  series: readonly { label: string; units: readonly bigint[] }[];
}

const height = 190;

/** Steps of a month or more fall on the first of a month. */
function ticksOf(min: number, max: number, step: number): number[] {
  const monthAfter = (x: number, months: number) =>
    Date.parse(monthStart(dayAt(x * dayMs), months)) / dayMs;
  const months = Math.round(step / 30.44);
  const ticks: number[] = [];
  for (
    let x = months ? monthAfter(min - 1, 1) : min;
    x <= max;
    x = months ? monthAfter(x, months) : x + step
  )
    ticks.push(x);
  return ticks;
}

function optionsOf({ labels, days, series }: Props, host: HTMLElement): uPlot.Options {
  const style = getComputedStyle(host);
  const colour = (name: string) => () => style.getPropertyValue(`--${name}`);
  const axis = {
    stroke: colour("muted"),
    font: `12px ${style.fontFamily}`,
    ticks: { show: false },
  };
  const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });
  const bars = days === undefined;
  const tick = (x: number) => (bars ? (labels[x] ?? "") : dayText(dayAt(x * dayMs)));
  return {
    width: host.clientWidth,
    height,
    padding: [10, 36, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, ...(bars && { points: { show: false } }) },
    scales: {
      // For a single point, uPlot would propose a range far beyond the data.
      x: { time: false, range: ({ data: [xs] }) => [xs[0]! - 0.5, xs[xs.length - 1]! + 0.5] },
      y: { range: (_, min, max) => uPlot.rangeNum(Math.min(0, min), Math.max(0, max), 0.1, true) },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: bars ? 7 * Math.max(...labels.map(({ length }) => length)) + 8 : 100,
        incrs: bars
          ? [1, 2, 3, 4, 6, 12, 24, 48]
          : [1, 2, 3, 7, 14, 30, 61, 91, 183, 365, 730, 1826, 3652, 36_525, 365_250],
        splits: (_plot, _axis, min, max, step) =>
          bars
            ? [...labels.keys()].filter((x) => x % step === 0)
            : ticksOf(Math.ceil(min), max, step),
        grid: { show: false },
        values: (_, ticks) => ticks.map(tick),
      },
      {
        ...axis,
        size: 48,
        grid: { stroke: colour("line"), width: 1 },
        values: (_, ticks) => ticks.map(compact.format),
      },
    ],
    series: [
      {},
      ...series.map(
        (_, index): uPlot.Series => ({
          stroke: colour(`series-${index}`),
          fill: colour(bars ? `series-${index}` : "area"),
          width: bars ? 0 : 1.5,
          points: { show: !bars && days.length === 1 },
          paths: bars
            ? uPlot.paths.bars!({ align: index === 0 ? -1 : 1, size: [0.34, 28], radius: 0.15 })
            : uPlot.paths.stepped!({ align: 1 }),
        }),
      ),
    ],
  };
}

export function Plot(props: Props) {
  const { book, labels, days, series } = props;
  const host = useRef<HTMLDivElement>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  useEffect(() => {
    const element = host.current!;
    const plot = new uPlot(
      {
        ...optionsOf(props, element),
        hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] },
      },
      [
        days?.map((day) => Date.parse(day) / dayMs) ?? [...labels.keys()],
        ...series.map(({ units }) => units.map((each) => Number(each) / 10 ** book.decimals)),
      ],
      element,
    );
    const redraw = () => plot.setSize({ width: element.clientWidth, height });
    const sizes = new ResizeObserver(redraw);
    const dark = matchMedia("screen and (prefers-color-scheme: dark)");
    sizes.observe(element);
    dark.addEventListener("change", redraw);
    return () => {
      sizes.disconnect();
      dark.removeEventListener("change", redraw);
      plot.destroy();
    };
  }, [days ?? labels]);
  const at = pointed ?? labels.length - 1;
  return (
    <figure>
      <figcaption>
        <span>{labels[at]}</span>
        {series.map(({ label, units }, index) => (
          <span key={label} class={`series series-${index}`}>
            {label} <b>{book.figure(units[at]!)}</b>
          </span>
        ))}
      </figcaption>
      <div
        class="plot"
        ref={host}
        role="img"
        aria-label={`A chart from ${labels[0]} to ${labels.at(-1)}, in ${book.currency}`}
      />
    </figure>
  );
}
