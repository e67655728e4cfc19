// The charts of a group: a strip of health for each plane, requests, errors and response times, and marks for what moved it.
// A page has at most one set of charts. They share one time axis and one cursor.

import { query } from "./api.js";
import {
  HEALTH, dateAndTime, extent, healthDuring, markWords, middle, panelsOf, stepAt, timeOfDay, valueAt, zoneName,
} from "./chart-data.js";
import { drawPlot, dropOldPlots } from "./chart-plot.js";
import { consoleLink } from "./cluster.js";
import { h } from "./dom.js";
import { span } from "./format.js";
import { live, now, read, redraw } from "./live.js";
import { loaded, section, table, when } from "./parts.js";

const [SHORT, HOUR, DAY] = [600000, 3600000, 86400000];
const RANGES = new Map([[SHORT, "10 min"], [HOUR, "1 hour"], [DAY, "24 hours"]]);
/** Milliseconds between two reads of a chart that still grows. It is the length of a fine step. */
const REFRESH = 5000;
/** Milliseconds that a chart shows before and after an event. */
const AROUND = 120000;
/** Maximum number of rows of labels for marks. A mark that finds no room is only a line. */
const LANES = 3;
/** Maximum number of steps in the table. */
const TABLE_ROWS = 60;

const state = {
  /** The length of time that the person has chosen for groups, if any. */
  range: null,
  /** The last answer. It stays on the page while that for another length of time is loading. */
  last: null,
  /** The time under the cursor, or null. */
  selected: null,
  tableOpen: false,
  /** The width of the time axis in pixels, as last drawn. */
  width: 0,
};

addEventListener("hashchange", () => Object.assign(state, { selected: null, tableOpen: false }));
addEventListener("resize", redraw);

function set(changes) {
  if (Object.entries(changes).every(([name, value]) => state[name] === value)) return;
  Object.assign(state, changes);
  redraw();
}

const share = ({ from, until }, time) => Math.min(1, Math.max(0, (time - from) / (until - from)));

/** The attributes that put an element on the time axis. The page's policy forbids `style`, so `finish` applies them. */
const placed = (shown, from, until = from) => ({ "data-from": share(shown, from), "data-until": share(shown, until) });

/** Does what a description of nodes cannot: it draws the plots, and positions elements. Runs after each redraw. */
function finish(chart, panels, shown) {
  dropOldPlots();
  const root = document.querySelector(".chart");
  if (!root) return;
  for (const { style, dataset } of root.querySelectorAll("[data-from]")) {
    style.setProperty("--from", dataset.from);
    style.setProperty("--until", dataset.until);
  }
  root.querySelectorAll(".chart-plot").forEach((host, place) => (
    drawPlot(host, panels[place], { planes: chart.planes, shown, selected: state.selected, hasTimes: place === panels.length - 1 })));
  set({ width: root.querySelector(".chart-frame").clientWidth });
}

const planeKey = (chart, plane) => (
  h("span.plane-key", { class: plane === chart.planes[0] ? "first" : "second", "aria-hidden": "true" }));
const markLink = ({ id, kind }) => `#/${kind === "drill" ? "practice" : "switchover"}/${id}`;

/**
 * Gives each mark a lane in which its label covers no other. Failovers and drills choose first, newest first.
 * The switchovers of a drill get no labels of their own.
 */
function markLabels(chart, shown) {
  const lanes = Array.from({ length: LANES }, () => []);
  const isPlain = mark => mark.kind === "switchover";
  const drills = chart.marks.filter(mark => mark.kind === "drill");
  const isOfDrill = mark => isPlain(mark) && drills.some(({ at, ended = Infinity }) => at <= mark.at && mark.at <= ended);
  const labels = new Map();
  for (const mark of chart.marks.filter(it => !isOfDrill(it)).reverse().sort((one, other) => isPlain(one) - isPlain(other))) {
    const [x, width] = [share(shown, mark.at) * state.width, 7.5 * markWords(mark).length + 20];
    const flipped = x + width > state.width;
    const [left, right] = flipped ? [x - width, x] : [x, x + width];
    const lane = lanes.findIndex(taken => taken.every(other => other.right < left || right < other.left));
    if (lane < 0) continue;
    lanes[lane].push({ left, right });
    labels.set(mark, { lane, flipped });
  }
  return h("div.chart-marks", { "data-lanes": lanes.filter(taken => taken.length > 0).length },
    chart.marks.filter(mark => labels.has(mark)).map(mark => h("a.chart-mark", {
      key: `${mark.id}/${mark.kind}`, href: markLink(mark), title: `${mark.id}, ${dateAndTime(mark.at)}`, "data-kind": mark.kind,
      "data-lane": labels.get(mark).lane, class: labels.get(mark).flipped && "flipped", ...placed(shown, mark.at),
    }, markWords(mark))));
}

function healthStrip(chart, plane, shown) {
  const periods = chart.health[plane] ?? [];
  const fits = ({ from, until, health }) => (share(shown, until) - share(shown, from)) * state.width > 7 * HEALTH[health]?.length + 14;
  return h("div.health-strip", { key: plane, role: "img", "aria-label": `${plane}: ${healthDuring(chart, plane, [0, Infinity])}` },
    h("b", { title: plane }, plane),
    h("div", periods.map(it => h("span", { "data-health": it.health, ...placed(shown, it.from, it.until) },
      fits(it) && HEALTH[it.health]))));
}

function panelView(chart, panel, isLast) {
  const summary = plane => panel.summary(panel.series.planes[plane]) ?? "no data";
  return h("div.chart-panel", { key: `${panel.title}/${isLast}`, class: isLast && "last" },
    h("div.chart-title",
      h("h3", panel.title, panel.note && h("span.soft", ` ${panel.note}`)),
      h("p", chart.planes.map(plane => h("span", planeKey(chart, plane), plane, h("span.soft", ` ${summary(plane)}`))))),
    h("div.chart-plot", { "aria-hidden": "true" }));
}

/** The time that the values under the cursor belong to: a step, or a moment where nothing was measured. */
function selection(panels, shown) {
  const series = panels.map(panel => panel.series).find(it => stepAt(it, state.selected) >= 0);
  return series ? extent(series, stepAt(series, state.selected), shown) : [state.selected, state.selected];
}

/** The rows of values under the cursor: a title, and a text for each plane. */
function readings(chart, panels, during) {
  const row = (title, of) => ({ title, texts: chart.planes.map(of) });
  const ofPanel = panel => row(panel.title, plane => valueAt(panel, plane, state.selected));
  return [
    row("Health", plane => healthDuring(chart, plane, during)),
    ...panels.flatMap(it => [ofPanel(it), it.faint && ofPanel({ ...it, title: "99th percentile", words: it.faintWords })]).filter(Boolean),
  ];
}

function tip(chart, panels, shown) {
  const [start, end] = selection(panels, shown);
  const side = share(shown, state.selected) > 0.5 ? "flipped" : null;
  return h("div.chart-tip", { class: side, "aria-hidden": "true", ...placed(shown, state.selected) },
    h("p", h("time", { datetime: new Date(start).toISOString() }, dateAndTime(start)), end > start && ` to ${timeOfDay(end)}`),
    h("div", h("span"), chart.planes.map(plane => h("b", planeKey(chart, plane), plane)),
      readings(chart, panels, [start, end]).map(({ title, texts }) => [h("span.soft", title), texts.map(text => h("span", text))])),
    chart.marks.filter(mark => start <= mark.at && mark.at <= end).map(mark => h("p", `${markWords(mark)} at ${timeOfDay(mark.at)}`)));
}

/** The area that takes the pointer and the keyboard. For a screen reader, it is a slider that says the values. */
function frame(chart, panels, shown) {
  const steps = panels.flatMap(({ series }) => series.at.map((_, step) => middle(series, step, shown)));
  const stops = () => [...new Set(steps)].sort((one, other) => one - other);
  const point = event => {
    const { left, width } = event.currentTarget.getBoundingClientRect();
    const time = shown.from + (event.clientX - left) / width * (shown.until - shown.from);
    const series = panels.map(panel => panel.series).find(it => stepAt(it, time) >= 0);
    set({ selected: series ? middle(series, stepAt(series, time), shown) : Math.round(time / 1000) * 1000 });
  };
  const press = event => {
    const all = stops();
    const current = state.selected == null ? all.length : all.findLastIndex(it => it <= selection(panels, shown)[1]);
    const by = { ArrowLeft: -1, ArrowRight: 1, PageDown: -12, PageUp: 12, Home: -Infinity, End: Infinity }[event.key];
    if (event.key === "Escape") set({ selected: null });
    if (!by || all.length === 0 || event.altKey) return;
    event.preventDefault();
    set({ selected: all[Math.min(all.length - 1, Math.max(0, current + by))] });
  };
  const spoken = () => [dateAndTime(state.selected), ...readings(chart, panels, selection(panels, shown))
    .map(({ title, texts }) => `${title}: ${chart.planes.map((plane, place) => `${plane} ${texts[place]}`).join(", ")}`)].join(". ");
  const marked = mark => h("i.mark-line", {
    "data-kind": mark.kind, ...placed(shown, mark.at, mark.kind === "drill" ? mark.ended ?? shown.until : mark.at),
  });
  return h("div.chart-frame", {
    tabindex: 0, role: "slider", "aria-label": "Time in the charts", "aria-valuemin": 0, "aria-valuemax": 100,
    "aria-valuenow": Math.round(100 * share(shown, state.selected ?? shown.until)),
    "aria-valuetext": state.selected == null ? "Press the arrow keys to read values" : spoken(),
    onpointerdown: point, onpointermove: point, onkeydown: press, onblur: () => set({ selected: null }),
    onpointerleave: event => event.pointerType === "mouse" && set({ selected: null }),
  },
  chart.marks.map(marked),
  state.selected != null && h("i.chart-cursor", placed(shown, state.selected)));
}

/** The chart as text: what happened, and the values of the newest steps. */
function asTable(chart, panels) {
  const troubles = chart.planes.flatMap(plane => (chart.health[plane] ?? []).filter(it => it.health !== "up")
    .map(it => ({ at: it.from, words: `${plane}: ${HEALTH[it.health] ?? it.health} for ${span(it.until - it.from)}` })));
  const events = [...troubles, ...chart.marks.map(it => ({ at: it.at, words: h("a", { href: markLink(it) }, markWords(it)) }))];
  const times = [...new Set(panels.flatMap(panel => panel.series.at))].sort((one, other) => other - one);
  const cell = (panel, at) => chart.planes.map(plane => `${plane} ${valueAt(panel, plane, at)}`).join(", ");
  return h("div.stack",
    table(["When", "What happened"], events.sort((one, other) => other.at - one.at).slice(0, TABLE_ROWS), it => it.at,
      it => [dateAndTime(it.at), it.words], "No switchover, drill or fault is recorded in this time."),
    table(["Time", ...panels.map(panel => panel.title)], times.slice(0, TABLE_ROWS), at => at,
      at => [timeOfDay(at), ...panels.map(panel => cell(panel, at))], "Nothing was measured in this time."),
    times.length > TABLE_ROWS && h("p.soft", `These are the newest ${TABLE_ROWS} of ${times.length} steps.`));
}

/** Links to this page on the other controllers that run. Each keeps its own charts. */
function otherCharts(controller) {
  const others = live.overview.members.filter(it => it.api && it.role !== "lost" && it.name !== controller);
  return others.length > 0 && [
    "Another may have more: ", others.map((it, place) => [place > 0 && " or ", consoleLink(it, `the charts of ${it.name}`)]), ". ",
  ];
}

/** Says where the data comes from, and what is missing. */
function origin({ gateways, checks, controller, since, from, over_limit: overLimit }) {
  const steps = [...new Set([gateways, checks].filter(Boolean).map(it => span(it.step_ms).replace(" ", "\u00a0")))];
  return h("p.small.soft",
    gateways ? "Requests are counted by gateways; on a TCP listener, each connection is one. "
      : !overLimit && "No gateway has reported requests for this group, so the charts show health checks, not users. ",
    checks && `Health checks are those of controller ${controller}. `,
    overLimit && "Some charts are missing, because the controller records a limited number of groups. ",
    `Controller ${controller} has ${since > from ? "no data from before" : "data since"} `, when(since), ". ",
    since > from && otherCharts(controller),
    steps.length > 0 && `One value every ${steps.join(" or ")}. `);
}

function draw(chart) {
  if (chart.since >= chart.until) {
    return h("p.soft", `This is too old for a chart: controller ${chart.controller} has no data from before `, when(chart.since),
      ". Each controller keeps a day, and starts again when it restarts. ", otherCharts(chart.controller));
  }
  const panels = panelsOf(chart);
  const until = Math.min(chart.until, Math.ceil(now() / REFRESH) * REFRESH);
  // The time axis begins where the data does.
  const from = Math.max(chart.from, Math.min(chart.since, until - REFRESH));
  const shown = { from, until };
  const visible = { ...chart, marks: chart.marks.filter(it => (it.kind === "drill" ? it.ended ?? until : it.at) >= from) };
  if (state.selected < shown.from || state.selected > shown.until) state.selected = null;
  queueMicrotask(() => finish(chart, panels, shown));
  return [
    h("div.chart",
      markLabels(visible, shown),
      h("div.chart-body",
        chart.planes.map(plane => healthStrip(chart, plane, shown)),
        panels.map((panel, place) => panelView(chart, panel, place === panels.length - 1)),
        h("span.chart-zone.soft", zoneName(shown.until)),
        frame(visible, panels, shown),
        state.selected != null && tip(chart, panels, shown))),
    origin(chart),
    h("details.small", { ontoggle: event => set({ tableOpen: event.target.open }) },
      h("summary", "Show as a table"), state.tableOpen && asTable(chart, panels)),
  ];
}

const path = (group, parameters) => query(`/v1/groups/${group}/chart`, parameters);

/** Renders the charts of a group up to now, with a choice of their length. */
export function groupCharts(group) {
  // With many groups, an hour has steps of five minutes, which is too coarse for a controller that has just started.
  const range = state.range ?? (state.last && now() - state.last.since < SHORT ? SHORT : HOUR);
  const { data, error } = read(path(group, { last_ms: range }), { every: range === DAY ? 6 * REFRESH : REFRESH });
  state.last = data ?? state.last;
  const choice = ([length, words]) => h("button", {
    type: "button", "aria-pressed": String(length === range), onclick: () => set({ range: length, selected: null }),
  }, words);
  return h("div.charts", section("Traffic and health",
    h("div.chart-ranges", { role: "group", "aria-label": "Length of the charts" }, [...RANGES].map(choice)),
    loaded({ data: state.last?.group === group && (data || !error) && state.last, error }, draw)));
}

/** Renders the charts of a group around an event. `ended` is missing while the event goes on. */
export function eventCharts(group, began, ended) {
  const until = ended && ended + AROUND;
  const grows = !until || now() < until + 2 * REFRESH;
  const found = read(path(group, { from: began - AROUND, until }), { every: grows ? REFRESH : Infinity, fixed: !grows });
  const gone = found.error?.status === 404;
  return h("div.charts", section("Traffic and health",
    gone ? h("p.soft", `There is no chart, because ${group} is no longer in the configuration.`) : loaded(found, draw)));
}
