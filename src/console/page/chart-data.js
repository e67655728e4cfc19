// What the charts show: their panels, and the lines, values and words for an answer of `GET /v1/groups/{name}/chart`.

const WHOLE = { maximumFractionDigits: 0 };
const number = (value, digits = 3) => value.toLocaleString("en", value < 1000 ? { maximumSignificantDigits: digits } : WHOLE);
const sum = list => list.reduce((total, it) => total + it, 0);
const latency = us => (us >= 1e6 ? `${number(us / 1e6, 2)} s` : `${number(us / 1000, us < 1e5 ? 2 : 3)} ms`);

const RATE = {
  value: (values, step) => values.per_second[step],
  tick: rate => (rate >= 1000 ? `${number(rate / 1000)}k` : number(rate)),
  words: (values, step) => number(values.per_second[step]),
  summary: values => `${sum(values.requests).toLocaleString("en")} in all`,
  least: 1,
  filled: true,
};
const FAILED = {
  value: ({ failed, requests }, step) => (requests[step] ? 100 * failed[step] / requests[step] : null),
  tick: percent => `${number(percent)} %`,
  words: ({ failed, requests }, step) => `${number(failed[step])} of ${number(requests[step])}`,
  summary: ({ failed, requests }) => (sum(requests) ? `${sum(failed).toLocaleString("en")} failed` : null),
  least: 1,
  filled: true,
};
const LATENCY = {
  value: (values, step) => values.median_us[step],
  faint: (values, step) => values.p99_us[step],
  tick: latency,
  note: "median, and faintly the 99th percentile",
  logarithmic: true,
  words: (values, step) => latency(values.median_us[step]),
  faintWords: (values, step) => latency(values.p99_us[step]),
  summary: values => {
    const known = values.median_us.filter(Boolean).sort((one, other) => one - other);
    return known.length > 0 ? `typically ${latency(known[known.length >> 1])}` : null;
  },
  least: 1000,
};

/**
 * The panels of a chart. `value` and `faint` give the numbers of a plane's lines at a step, or null.
 * `least` is the smallest top of the axis, and `summary` describes the whole period.
 */
export function panelsOf({ gateways, checks }) {
  return [
    { ...RATE, title: "Requests a second", series: gateways },
    { ...FAILED, title: "Failed requests", note: "including those that a retry saved", series: gateways },
    { ...LATENCY, title: "Response time", series: gateways },
    { ...FAILED, title: "Failed health checks", series: !gateways && checks },
    { ...LATENCY, title: "Time of health checks", series: checks },
  ].filter(panel => panel.series);
}

/** The start and the end of a step, as far as they lie in the shown time. */
export function extent(series, step, { from, until }) {
  const at = series.at[step];
  const start = Math.min(Math.max(at, from), until);
  return [start, Math.max(start, Math.min(at + series.step_ms, until))];
}

/** The time at which a step is drawn. */
export const middle = (series, step, shown) => sum(extent(series, step, shown)) / 2;

/** The index of the step that contains a time, or -1. */
export const stepAt = (series, time) => series.at.findLastIndex(at => at <= time && time < at + series.step_ms);

/**
 * Returns a panel's data as uPlot takes it: the times, and then a list for each of `lines`. A null
 * breaks a line. `undefined` does not, and fills the steps between two rare health checks.
 */
export function columns({ series }, lines, shown) {
  const [times, lists] = [[], lines.map(() => [])];
  const longest = series.step_ms + 1.5 * series.every_ms;
  const measured = lines.map(() => -Infinity);
  series.at.forEach((at, step) => {
    // This extra time holds the null that ends a line before a gap.
    times.push(middle(series, step, shown) - 1, middle(series, step, shown));
    lines.forEach(({ values, value }, line) => {
      const skipped = values.per_second.length === 0 && values.requests[step] === 0;
      lists[line].push(at - measured[line] > longest ? null : undefined, skipped ? undefined : value(values, step));
      if (!skipped) measured[line] = at;
    });
  });
  return [times, ...lists];
}

/** A panel's value for a plane at a time, in words. A health check that is rarer than steps holds until the next is due. */
export function valueAt({ series, value, words }, plane, time) {
  const values = series.planes[plane];
  const holds = (at, step) => at <= time && time < at + series.step_ms + series.every_ms && values.requests[step] > 0;
  const step = series.every_ms > series.step_ms ? series.at.findLastIndex(holds) : stepAt(series, time);
  if (step < 0) return "no data";
  return value(values, step) == null ? "–" : words(values, step);
}

export const HEALTH = {
  up: "up", down: "down", degraded: "degraded", partial: "disputed", "users-fail": "users fail", "no-data": "unknown",
  asleep: "asleep", waking: "waking",
};

/** The states of a plane between two times, in words. */
export function healthDuring(chart, plane, [start, end]) {
  const periods = (chart.health[plane] ?? []).filter(it => it.until > start && it.from <= end);
  return [...new Set(periods.map(it => HEALTH[it.health] ?? it.health))].join(" and ") || "no data";
}

export function markWords({ kind, to }) {
  return { failover: `Failover to ${to}`, rollback: `Back to ${to}`, drill: "Drill" }[kind] ?? `Switch to ${to}`;
}

const localTime = options => new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit", hourCycle: "h23", ...options });
const [MINUTES, SECONDS] = [localTime(), localTime({ second: "2-digit" })];
const DATED = localTime({ second: "2-digit", day: "numeric", month: "short" });

/** `03:14` or `03:14:07`, in local time. */
export const timeOfDay = (ms, precise = true) => (precise ? SECONDS : MINUTES).format(ms);
/** `1 Mar, 03:14:07`, in local time. */
export const dateAndTime = ms => DATED.format(ms);
/** The name of the local time zone, such as `CET`. */
export const zoneName = ms => (
  new Intl.DateTimeFormat(undefined, { timeZoneName: "short" }).formatToParts(ms).find(it => it.type === "timeZoneName").value);
