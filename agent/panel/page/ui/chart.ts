/** A time series chart, drawn by uPlot. */
import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import { type Children, html, loadStyles } from './html.ts';

await loadStyles('/panel/lib/uPlot.min.css');

const heightPx = 170;
/** All have enough contrast on the light and the dark background, and differ for colour-blind eyes. */
const colors = ['#14958c', '#c9711a', '#8a6fdf'];
const gridColor = '#88888826';

export interface ChartProps {
  readonly title: string;
  readonly timesMs: readonly number[];
  readonly series: readonly { readonly label: string; readonly values: readonly (number | null)[] }[];
  /** The axis reaches at least this high, so that noise does not look like load. */
  readonly topMin: number;
  readonly isBytes?: boolean;
  /** Many values are missing, so each is also drawn as a point. */
  readonly isSparse?: boolean;
  format(value: number): string;
}

const clock = (seconds: number, hasSeconds: boolean): string =>
  new Date(seconds * 1_000).toLocaleTimeString([], {
    timeStyle: hasSeconds ? 'medium' : 'short',
    hour12: false,
  });

const optionsOf = (
  { series, topMin, isBytes, isSparse, format }: ChartProps,
  box: HTMLElement,
): UPlot.Options => {
  const axis = {
    stroke: () => getComputedStyle(box).color,
    font: `11px ${getComputedStyle(box).fontFamily}`,
    grid: { stroke: gridColor, width: 1 },
    ticks: { show: false },
  };
  return {
    width: box.clientWidth,
    height: heightPx,
    cursor: { y: false, drag: { x: false }, sync: { key: 'usage' } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(topMin, max ?? 0)] } },
    axes: [
      {
        ...axis,
        size: 28,
        space: 64,
        values: (_plot, ticks, _axis, _space, step) => ticks.map((tick) => clock(tick, step < 60)),
      },
      {
        ...axis,
        size: 72,
        values: (_plot, ticks) => ticks.map(format),
        ...(isBytes && { incrs: Array.from({ length: 50 }, (_, power) => 2 ** power) }),
      },
    ],
    series: [
      { label: 'Time', value: (_plot, seconds) => (seconds ? clock(seconds, true) : 'now') },
      ...series.map(
        ({ label }, at): UPlot.Series => ({
          label,
          stroke: colors[at] ?? '',
          fill: `${colors[at]}22`,
          width: 1.5,
          points: { show: (plot) => isSparse || plot.data[0].length < 3 },
          value(plot, value, index, hovered) {
            const shown = hovered === null ? plot.data[index]?.at(-1) : value;
            return typeof shown === 'number' ? format(shown) : '–';
          },
        }),
      ),
    ],
  };
};

export const Chart = (props: ChartProps): Children => {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | undefined>(undefined);
  useEffect(() => {
    const target = box.current as HTMLElement;
    const created = new UPlot(optionsOf(props, target), [[], ...props.series.map(() => [])], target);
    const observer = new ResizeObserver(() =>
      created.setSize({ width: target.clientWidth, height: heightPx }),
    );
    observer.observe(target);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(() => {
    const seconds = props.timesMs.map((atMs) => atMs / 1_000);
    plot.current?.setData([seconds, ...props.series.map(({ values }) => [...values])]);
  }, [props.timesMs, props.series]);
  return html`<section class="card"><h2>${props.title}</h2><div class="chart" ref=${box} /></section>`;
};
