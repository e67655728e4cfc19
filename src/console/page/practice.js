// Drills and gradual shifts: those that are running, a form for the next one, a calendar, and the report of one drill.

import { abortDrill, startDrill, startShift, steering } from "./actions.js";
import { query } from "./api.js";
import { eventCharts } from "./chart.js";
import { buttons, field, open, whyNot } from "./confirm.js";
import { h } from "./dom.js";
import { clock, day, moment, span, stop } from "./format.js";
import { live, now, read, redraw, shownTeam } from "./live.js";
import {
  ago, bad, good, groupLink, heading, loaded, marked, moving, prose, section, switchoverLink, table, timeline,
} from "./parts.js";
import { siteDrillCard, siteDrillResults, siteDrills } from "./standby.js";
import { againstGoal } from "./switchover.js";

const USUAL_KINDS = {
  switch: "Drill: switch and come back",
  outage: "Drill: rehearse an outage",
  "dry-run": "Drill: only check",
};
const ADVANCED_KINDS = {
  shift: "Gradual shift to the other plane",
  trial: "Gradual shift as a trial, then come back",
  errors: "Drill: fail some real requests",
  delay: "Drill: delay real requests",
  controllers: "Drill: change the leading controller",
};
const KINDS = { ...USUAL_KINDS, ...ADVANCED_KINDS };

const drillLink = (id, words) => h("a", { href: `#/practice/${id}` }, words);

function drillCard(listed) {
  const drill = read(`/v1/drills/${listed.id}`, { every: 5000 }).data ?? listed;
  const { id, group, state, home, to, left_ms: left, waits_for: waits, took_ms: took, by } = drill;
  const { fault } = drill;
  const injected = fault && !fault.ended && `has ${fault.percent} % of its requests ${fault.delay_ms ? "delayed" : "failed"} on ${home}`;
  const leaving = injected || `is moving to ${to}`;
  const doing = { leaving, away: `is on ${to}`, returning: `is returning to ${home}` }[state] ?? "has ended";
  const arrived = drill.verification?.result === "verified" ? "Every path was verified" : "The route changed, not verified,";
  return h("section.card.running", { key: id },
    h("div.head", h("h2", moving(`Drill: ${group} ${doing}`)), h("p.small.soft", drillLink(id, id), `, by ${by}`)),
    h("p", took != null && `${arrived} after ${span(took)}. `, left != null && `It stays for ${span(drill.stay_ms)} in all. `,
      waits && ["It waits: ", prose(stop(waits))]),
    buttons(abortDrill(drill)));
}

function shiftCard(listed) {
  const shift = read(`/v1/shifts/${listed.id}`, { every: 2000 }).data ?? listed;
  const { id, group, state, home, to, paused, rungs, steps, so_far: soFar, by } = shift;
  const share = rungs.at(-1)?.share ?? 0;
  const doing = state === "comparing" && rungs.length === 0 ? `waiting for ${to} to wake` : state;
  const names = live.overview.planes.map(plane => plane.name);
  const time = us => (us == null ? "no answers yet" : `${(us / 1000).toFixed(1)} ms`);
  const rows = soFar && [
    ["Answered", it => `${it.answered} of ${soFar.wanted} needed`], ["Failed", it => it.failed],
    ["Median", it => time(it.answered ? it.half_us : null)], ["99th percentile", it => time(it.answered ? it.most_us : null)],
  ];
  return h("section.card", { key: id, class: paused ? "urgent" : "running" },
    h("div.head", h("h2", moving(`Shift: ${share} % of ${group} on ${to}`)), h("p.small.soft", `${id}, by ${by}`)),
    h("p", `Steps: ${steps.join(" %, ")} %. `, paused ? ["It is paused: ", prose(stop(paused))] : `It is ${doing}.`),
    rows && table(["Connections", ...names], rows, ([name]) => name, ([name, of]) => [
      name, ...names.map(plane => of(plane === home ? soFar.home : soFar.to))]),
    buttons(...steering(shift)));
}

const wish = { group: "", kind: "switch", stay: "1m", goal: "", steps: "1, 5, 25, 50", bake: "5m" };

function form(title, kinds, rows) {
  if (!kinds[wish.kind]) [wish.kind] = Object.keys(kinds);
  const input = (name, label, rest) => field({ name, label, value: wish[name], ...rest }, value => {
    wish[name] = value;
    redraw();
  });
  const group = wish.group.trim().toLowerCase();
  const shifts = wish.kind === "shift" || wish.kind === "trial";
  const action = (shifts ? startShift : startDrill)({ ...wish, group });
  const why = whyNot({ group: group || live.who.groups[0] }) ?? (group ? null : "Choose a group first.");
  const few = live.overview.counts.groups === rows.length;
  const options = few && { "": "Choose a group", ...Object.fromEntries(rows.map(it => [it.name, it.name]).sort()) };
  return h("form.card", { onsubmit: event => (event.preventDefault(), why || open(action)) },
    h("h2", title),
    h("div.filters",
      input("group", "Group", options ? { options } : { hint: "(its whole name)" }),
      input("kind", "What to practise", { options: kinds }),
      shifts ? [input("steps", "Steps", { hint: "(% of users)" }), input("bake", "Time at each step")]
        : [input("stay", "Stay", { hint: "(on the other plane)" }), input("goal", "Goal", { hint: "(optional, such as 5s)" })]),
    h("div.actions", h("button.main", { type: "submit", disabled: !!why, title: why }, "Show the plan…"), why && h("p.why.small", why)));
}

const isUnverified = ({ verification, reasons }) => verification?.result === "unverified" || reasons?.why?.kind === "route_not_verified";

/** Renders the result of a drill or a shift, after the words `lead`. */
function outcome(run, lead = "") {
  const { verdict } = run;
  if (verdict === "succeeded" && isUnverified(run)) return marked("warn", "warn", `${lead}not verified`);
  return (!verdict ? moving : verdict === "succeeded" ? good : bad)(`${lead}${verdict ?? "running"}`);
}

/** The month that the calendar shows, relative to the current month. */
let offset = 0;

function calendar(rows, runs) {
  const today = new Date(now());
  const first = Date.UTC(today.getUTCFullYear(), today.getUTCMonth() + offset, 1);
  const blanks = (new Date(first).getUTCDay() + 6) % 7;
  const days = Array.from({ length: 31 }, (_, place) => first + place * 86400000)
    .filter(at => day(at).slice(0, 7) === day(first).slice(0, 7));
  const entries = [
    ...[...runs].reverse().map(it => ({ at: it.began.wall, shown: [it.group, " ", outcome(it)] })),
    ...rows.filter(it => it.next_drill).map(({ name, next_drill: { at } }) => ({ at, shown: `${name} at ${clock(at).slice(0, 5)} UTC` })),
  ];
  const named = (at, options) => new Date(at).toLocaleDateString("en", { ...options, timeZone: "UTC" });
  const turn = by => () => {
    offset += by;
    redraw();
  };
  const cell = at => {
    const own = entries.filter(it => day(it.at) === day(at));
    return h("li", { key: at, class: own.length === 0 && "empty", "aria-current": day(at) === day(now()) && "date" },
      h("time.soft", `${named(at, { weekday: "short" })} ${new Date(at).getUTCDate()}`),
      own.slice(0, 4).map(it => h("p", it.shown)), own.length > 4 && h("p.soft", `${own.length - 4} more`));
  };
  return section(`Calendar: ${named(first, { month: "long", year: "numeric" })}`,
    h("div.actions.pair",
      h("button", { type: "button", onclick: turn(-1) }, "Previous month"),
      h("button", { type: "button", onclick: turn(1) }, "Next month")),
    h("ol.calendar.small", Array.from({ length: blanks }, () => h("li.empty.blank", { "aria-hidden": "true" })), days.map(cell)),
    h("p.small.soft", "It shows past runs, and the next scheduled drill of each group."));
}

function readiness(rows) {
  return section("Next and last drills",
    table(["Group", "Next drill", "Last success"], rows, it => it.name, ({ name, next_drill: next, drilled, drill_overdue: overdue }) => {
      const last = drilled ? ago(drilled) : "never";
      return [
        groupLink(name), next ? moment(next.at) : h("span.soft", "not scheduled"),
        overdue ? bad(`${last}: overdue`) : drilled ? good(last) : last,
      ];
    }, "There are no groups."),
    live.overview.counts.groups > rows.length && h("p.small.soft", `These are the ${rows.length} groups whose drill is due first.`));
}

function results(runs) {
  return section("Results", table(["When", "Group", "What", "Result", "Details"], runs.slice(0, 20), it => it.id, it => [
    moment(it.began.wall), groupLink(it.group), `${it.kind ? `${it.kind} drill` : it.trial ? "trial shift" : "shift"}, by ${it.by}`,
    outcome(it),
    [prose(it.why ?? ""), " ", it.kind ? drillLink(it.id, "Report") : it.switchover && switchoverLink(it.switchover, "Timeline")],
  ], "Nothing has run yet."));
}

function drillFacts(drill) {
  const { kind, home, to, by, reason, began, ended, took_ms: took, goal_ms: goal, trouble, away, back } = drill;
  const facts = [
    ["What", KINDS[kind]?.replace("Drill: ", "") ?? kind],
    ["Started by", reason ? `${by}: ${reason}` : by],
    ["Recovery time", took != null && againstGoal({ ms: took, goal, isDoubtful: isUnverified(drill) })],
    ["Lasted", ended && span(ended.at - began.at)],
    ["Switchovers", away && [switchoverLink(away, `${home} to ${to}`), back && [", and ", switchoverLink(back, `back to ${home}`)]]],
    ["Problem", trouble && prose(stop(trouble))],
  ];
  return h("dl.drill-facts", facts.filter(([, value]) => value).map(([name, value]) => h("div", h("dt.small.soft", name), h("dd", value))));
}

function drillReport(drill) {
  const { id, group, kind, began, ended, why } = drill;
  const events = read(query("/v1/events", { group, from: began.wall, until: ended && ended.wall + 1000, limit: 100 }));
  return [
    heading(outcome(drill, `Drill of ${group}: `), ["Drill ", id, " of ", groupLink(group), ", ", moment(began.wall)]),
    !ended && drillCard(drill),
    h("section.card", { "aria-label": "Summary" }, why && h("p", h("b", "Result: "), prose(stop(why))), drillFacts(drill)),
    kind !== "dry-run" && eventCharts(group, began.wall, ended?.wall),
    section("Timeline", loaded(events, data => timeline(data.events, true))),
    h("p.command.small", h("span.soft", "As a report: "), h("code", `biplane drill report ${id} --html`)),
  ];
}

function drillView(id) {
  const ofPlanes = siteDrills();
  const ofPlane = ofPlanes.data?.find(it => it.id === id);
  if (ofPlane || !(ofPlanes.data || ofPlanes.error)) return [heading(`Drill ${id}`), loaded(ofPlanes, () => siteDrillCard(ofPlane))];
  const found = read(`/v1/drills/${encodeURIComponent(id)}`);
  return found.data ? drillReport(found.data) : [heading(`Drill ${id}`), loaded(found)];
}

/** Renders a form for these kinds, everything that runs, the results, and then `more(groups, runs)`. */
function practice(title, kinds, more) {
  const [due, drills, shifts] = ["/v1/overview?order=drill", "/v1/drills?limit=300", "/v1/shifts?limit=100"]
    .map(path => read(query(path, { team: shownTeam() })));
  const ofPlanes = siteDrills();
  const running = list => (list.data ?? []).filter(it => it.state !== "ended");
  const runs = [...(drills.data ?? []), ...(shifts.data ?? [])].sort((one, other) => other.began.at - one.began.at);
  return [
    loaded(due, ({ groups }) => form(title, kinds, groups)),
    running(ofPlanes).map(siteDrillCard), running(drills).map(drillCard), running(shifts).map(shiftCard),
    loaded({ data: drills.data && shifts.data, error: drills.error ?? shifts.error }, () => results(runs)),
    due.data && more?.(due.data.groups, runs),
  ];
}

export const advancedPractice = () => practice("Shift users in steps, or inject a fault", ADVANCED_KINDS);

/** Renders all drills, or the one with this id. */
export function practiceView(id) {
  if (id) return drillView(id);
  const ofPlanes = siteDrills().data;
  return [
    heading("Drills", "A drill proves that a group can fail over."),
    practice("Start a drill", USUAL_KINDS, (groups, runs) => [
      ofPlanes?.length > 0 && siteDrillResults(ofPlanes), readiness(groups), calendar(groups, runs)]),
  ];
}
