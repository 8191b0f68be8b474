/** The report: one HTML page with its data and the plotting library inside. */
import { readFileSync } from 'node:fs';
import { availableParallelism, release } from 'node:os';
import { minuteMs } from '../../proto/units.ts';
import { gauges } from './levels.ts';
import { type Result, verdictOf } from './result.ts';

const colors = ['#0072b2', '#e69f00', '#009e73', '#cc79a7', '#777777'];
const violationsMax = 12;
const library = (file: string): string =>
  readFileSync(new URL(import.meta.resolve(`uplot/dist/${file}`)), 'utf8');
const escaped = (text: string): string => text.replace(/[&<>]/g, (sign) => `&#${sign.charCodeAt(0)};`);
const whole = (value: number): string => Math.round(value).toLocaleString('en');
const counts = (map: ReadonlyMap<string, number>): string =>
  [...map].map(([name, count]) => `${escaped(name)} <b>${whole(count)}</b>`).join(' · ') || 'none';

const style = `
body { font: 14px/1.45 system-ui, sans-serif; color: #222; max-width: 1140px; margin: 20px auto; padding: 0 12px }
h1 { font-size: 22px; margin: 0 } h2 { font-size: 17px; margin: 6px 0 } small { display: block; color: #555 }
th { text-align: left; vertical-align: top; padding-right: 14px; white-space: nowrap }
main { display: grid; grid-template-columns: repeat(auto-fill, 270px); gap: 10px 20px } figure { margin: 0 }
.bad { color: #b3261e } .good { color: #1a7f37 } li { overflow-wrap: anywhere }`;

/** Runs in the browser. */
const drawPlots = ({ plots, bands, endMinutes, strokes }) => {
  const shade = (plot) => {
    plot.ctx.fillStyle = '#f4efe6';
    for (const band of bands) {
      const [from, to] = band.map((minutes) => plot.valToPos(minutes, 'x', true));
      plot.ctx.fillRect(from, plot.bbox.top, to - from, plot.bbox.height);
    }
  };
  for (const [id, data] of Object.entries(plots)) {
    const options = {
      width: 270,
      height: 150,
      legend: { show: false },
      cursor: { show: false },
      scales: {
        x: { time: false, range: [0, endMinutes] },
        y: { range: (_plot, _min, max) => [0, max * 1.1 || 1] },
      },
      axes: [
        { size: 28, stroke: '#555' },
        { size: 52, space: 24, stroke: '#555' },
      ],
      series: [
        {},
        ...data.slice(1).map((_, index) => ({ stroke: data.length > 2 ? strokes[index] : '#222' })),
      ],
      hooks: { drawClear: [shade] },
    };
    new uPlot(options, data, document.getElementById(id));
  }
};

const figure = (id: string, title: string, note: string): string =>
  `<figure><b>${title}</b><div id="${id}"></div><small>${note}</small></figure>`;

const gaugeFigure = ({ levels }: Result, name: string): string => {
  const { title, unit, hint = '' } = gauges[name];
  const {
    verdict = 'not judged',
    level = 0,
    limit = 0,
    end = 0,
  } = levels.find((each) => each.name === name) ?? {};
  const figures = `from ${whole(level)} to ${whole(end)}, limit ${whole(limit)}.`;
  const note = {
    returned: `<b class="good">Returned:</b> ${figures}`,
    'too high': `<b class="bad">Too high:</b> ${figures} ${hint}`,
    'not judged': 'Not judged.',
  }[verdict];
  return figure(name, unit ? `${title}, ${unit}` : title, note);
};

export const renderReport = (result: Result): string => {
  const { options, samples, rounds, violations } = result;
  const { status, text } = verdictOf(result);
  const endMs = samples.at(-1)?.atMs ?? 1;
  const minutesOf = (some: typeof samples): number[] => some.map(({ atMs }) => atMs / minuteMs);
  const meanOf = (name: 'cores' | 'cpuPressure'): number =>
    samples.reduce(
      (sum, each, index) => sum + each[name] * (each.atMs - (samples[index - 1]?.atMs ?? 0)),
      0,
    ) / endMs;
  const plots = {
    cores: [minutesOf(samples), samples.map(({ cores }) => cores)],
    pressure: [minutesOf(samples), samples.map(({ cpuPressure }) => cpuPressure * 100)],
  };
  for (const name of Object.keys(gauges)) {
    const taken = samples.filter(({ hosts }) => hosts[name].some((value) => value !== null));
    plots[name] = [
      minutesOf(taken),
      ...colors.map((_, index) => taken.map(({ hosts }) => hosts[name][index])),
    ];
  }
  const bands = rounds.map(({ fromMs, toMs }) => [fromMs / minuteMs, toMs / minuteMs]);
  const healed = rounds.map(({ healedMs }) => (healedMs === undefined ? 'never' : whole(healedMs / 1_000)));
  const listed = violations
    .slice(0, violationsMax)
    .map(
      ({ atMs, about, what }) =>
        `<li>Minute ${whole(atMs / minuteMs)}, ${escaped(`${about}: ${what}`.slice(0, 300))}`,
    );
  const pressure = Number.isNaN(meanOf('cpuPressure'))
    ? 'This kernel does not report it.'
    : `Mean ${whole(meanOf('cpuPressure') * 100)}. Near 100, a timeout may be starvation. A lost write never is.`;

  return `<!doctype html><html lang="en"><meta charset="utf-8"><title>shoal soak</title>
<style>${library('uPlot.min.css')}${style}</style>
<h1>shoal soak</h1>
<small><code>npm run soak -- --hours ${options.hours} --seed ${options.seed}</code> · ${result.startedAt.toUTCString()} ·
${whole(endMs / minuteMs)} minutes · five hosts on one machine with ${availableParallelism()} cores, Linux ${release()}</small>
<h2 class="${['good', 'bad'][status] ?? ''}">${text}</h2>
<ul class="bad">${listed.join('')}${violations.length > violationsMax ? '<li>The rest are in the log.' : ''}</ul>
<table>
<tr><th>Acknowledged<td>${counts(result.acknowledged)}
<tr><th>Faults<td>${counts(result.faults)}
<tr><th>Seconds to green, by round<td>${healed.join(', ') || 'none'}
</table>
<p>${colors.map((color, index) => `<b style="color:${color}">━ host-${index + 1}</b>`).join(' ')}<br>
Time is in minutes, and faults ran in the shaded parts. The figures are those of the highest host.</p>
<main>${Object.keys(gauges)
    .map((name) => gaugeFigure(result, name))
    .join('')}
${figure('cores', 'CPU of the soak, cores', `Mean ${meanOf('cores').toFixed(2)}.`)}
${figure('pressure', 'CPU pressure of the machine, %', pressure)}</main>
<script>${library('uPlot.iife.min.js')}</script>
<script>(${drawPlots})(${JSON.stringify({ plots, bands, endMinutes: endMs / minuteMs, strokes: colors })})</script>
</html>`;
};
