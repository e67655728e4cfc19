// Draws the lines and axes of a panel with uPlot. `render` leaves uPlot's nodes alone, so a plot outlasts every redraw.

import { columns, stepAt, timeOfDay } from "./chart-data.js";

/** The width of the labels to the left of a plot, in pixels. It is `--gutter` in chart.css. */
const GUTTER = 56;
/** uPlot's number for a logarithmic scale. */
const LOGARITHMIC = 3;
const FONT = "11px system-ui, sans-serif";
const dark = matchMedia("(prefers-color-scheme: dark)");

/** For each element that has a plot: that plot, and what it was last drawn with. */
const plots = new Map();

/** The lines of a panel. Faint ones come first, so that the others cover them. */
function linesOf(panel, planes) {
  const of = (value, faint) => planes.map((plane, place) => ({ values: panel.series.planes[plane], value, faint, place }));
  return [...(panel.faint ? of(panel.faint, true) : []), ...of(panel.value, false)];
}

/** Returns the unbroken parts of a line, each as the indexes of its first and last value. */
function runs(plot, line) {
  const found = [];
  let broken = true;
  plot.data[line].forEach((value, index) => {
    if (value != null && broken) found.push({ first: index });
    if (value != null) found.at(-1).last = index;
    if (value !== undefined) broken = value === null;
  });
  return found;
}

/** Returns the ranges of pixels in which a line is not drawn. Left to itself, uPlot ends a gap at the next `undefined`. */
function gaps(plot, line) {
  const x = index => Math.round(plot.valToPos(plot.data[0][index], "x", true));
  const all = runs(plot, line);
  return all.slice(1).map((run, place) => [x(all[place].last), x(run.first)]);
}

/** Returns the indexes of the values that have a gap on both sides. A line cannot show them, so they get a dot. */
const isolated = (plot, line) => runs(plot, line).filter(run => run.first === run.last).map(run => run.first);

/** Returns a round number that is at least `most`, and whose half is round too. */
function roundTop(most) {
  const unit = 10 ** Math.floor(Math.log10(most));
  return unit * [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10].find(it => it * unit >= most);
}

/** Returns the vertical scale and its ticks. On a logarithmic one, the peaks of the 99th percentile do not flatten the median. */
function vertical({ logarithmic, least }) {
  const values = plot => plot.data.slice(1).flat().filter(Boolean);
  const most = plot => Math.max(least, ...values(plot));
  if (!logarithmic) return { scale: { range: plot => [0, roundTop(most(plot))] }, ticks: (_bottom, top) => [0, top / 2, top] };
  const range = plot => {
    const top = 10 ** Math.ceil(Math.log10(most(plot)));
    return [10 ** Math.floor(Math.log10(Math.min(top / 10, ...values(plot)))), top];
  };
  const ticks = (bottom, top) => (top / bottom > 1e4 ? [1e6, 1e4, 100, 1] : [1e4, 1e3, 100, 10, 1])
    .map(part => top / part).filter(tick => tick >= bottom);
  return { scale: { distr: LOGARITHMIC, range }, ticks };
}

function options(host, panel, lines, hasTimes) {
  const colour = name => getComputedStyle(host).getPropertyValue(name).trim();
  const axis = { stroke: colour("--soft"), font: FONT, grid: { stroke: colour("--chart-grid"), width: 1 }, ticks: { show: false } };
  const isCutOff = (plot, at) => Math.min(plot.valToPos(at, "x"), host.clientWidth - GUTTER - plot.valToPos(at, "x")) < 26;
  const times = (plot, ticks, _axis, _space, step) => ticks.map(at => (hasTimes && !isCutOff(plot, at) ? timeOfDay(at, step < 60000) : ""));
  const series = ({ faint, place }) => {
    const stroke = colour(place ? "--second-plane" : "--first-plane");
    return {
      stroke: faint ? `${stroke}66` : stroke, width: faint ? 1 : place ? 3.5 : 1.5,
      fill: panel.filled ? `${stroke}1f` : undefined, gaps,
      points: { show: false, filter: faint ? null : isolated, size: 5, stroke, fill: stroke },
    };
  };
  const y = vertical(panel);
  return {
    width: host.clientWidth, height: host.clientHeight, ms: 1, padding: [7, 0, hasTimes ? 0 : 7, 0],
    legend: { show: false }, select: { show: false },
    cursor: { x: false, y: false, points: { size: (_plot, line) => (lines[line - 1].faint ? 0 : 8) } },
    scales: { x: { auto: false }, y: y.scale },
    axes: [
      { ...axis, size: hasTimes ? 24 : 0, space: 75, values: times },
      {
        ...axis, size: GUTTER, splits: (_plot, _axis, bottom, top) => y.ticks(bottom, top),
        filter: (_plot, ticks) => ticks, values: (_plot, ticks) => ticks.map(panel.tick),
      },
    ],
    series: [{}, ...lines.map(series)],
  };
}

/** Destroys the plots that have left the page. */
export function dropOldPlots() {
  for (const [host, { plot }] of plots) {
    if (host.isConnected) continue;
    plot.destroy();
    plots.delete(host);
  }
}

/** Brings the plot in `host` up to date. `selected` is the time whose values get a dot, or null. */
export function drawPlot(host, panel, { planes, shown, selected, hasTimes }) {
  const lines = linesOf(panel, planes);
  const look = [dark.matches, devicePixelRatio].join();
  if (plots.get(host)?.look !== look) {
    plots.get(host)?.plot.destroy();
    plots.set(host, { look, plot: new uPlot(options(host, panel, lines, hasTimes), [[], ...lines.map(() => [])], host) });
  }
  const drawn = plots.get(host);
  const { plot } = drawn;
  if (plot.width !== host.clientWidth) plot.setSize({ width: host.clientWidth, height: host.clientHeight });
  if (drawn.series !== panel.series || drawn.until !== shown.until) {
    Object.assign(drawn, { series: panel.series, until: shown.until });
    plot.batch(() => {
      plot.setData(columns(panel, lines, shown), false);
      plot.setScale("x", { min: shown.from, max: shown.until });
    });
  }
  const step = selected == null ? -1 : stepAt(panel.series, selected);
  plot.setCursor({ left: step < 0 ? -10 : plot.valToPos(plot.data[0][2 * step + 1], "x") + 0.5, top: step < 0 ? -10 : 0 });
}
