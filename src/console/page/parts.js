// Pieces that several views share. Each state has a shape and a word as well as a colour.

import { databaseRole } from "./database.js";
import { h } from "./dom.js";
import { count, keepUnits, localClock, localDay, localExact, moment, seconds, stop } from "./format.js";
import { sign } from "./icons.js";
import { live, now } from "./live.js";

export { sign };
export const marked = (tone, shape, ...words) => h("span.state", { class: tone }, sign(shape), h("span", words));
export const good = (...words) => marked("fine", "done", words);
export const bad = (...words) => marked("wrong", "down", words);
export const moving = (...words) => marked("moving", "wait", words);

const VERDICTS = {
  up: ["fine", "up", "up"],
  down: ["wrong", "down", "down"],
  degraded: ["warn", "warn", "degraded"],
  slow: ["warn", "warn", "slow"],
  partial: ["warn", "warn", "disputed"],
  asleep: ["soft", "idle", "asleep"],
  waking: ["moving", "wait", "waking"],
};

export const verdict = word => marked(...(VERDICTS[word] ?? ["soft", "unknown", "unknown"]));

/** The state of a group on a plane: its verdict, unless gateways see users fail behind green checks. */
export function planeState({ verdict: word, users_fail, no_way_in, sleep }) {
  if (!users_fail || word !== "up") return verdict(sleep ?? word);
  return marked("wrong", "warn", no_way_in ? "no way in" : "users fail");
}

/** "shop is down on east", for a row of the overview. */
export function condition(row) {
  const { name, health, unhealthy } = row;
  const failing = Object.keys(health).find(it => health[it].users_fail && health[it].verdict === "up");
  if (failing && unhealthy && health[failing].no_way_in) return `The DNS address of ${name} on ${failing} does not answer`;
  if (failing && unhealthy) return `Users of ${name} get errors on ${failing}`;
  const other = isSplit(row) && Object.keys(health).find(it => it !== row.plane);
  const plane = other && health[row.plane].verdict === "up" ? other : row.plane;
  if (other && health[plane].verdict === "up") return `${name} is healthy on both planes`;
  const word = health[plane].verdict;
  if (word === "partial") return `Observers disagree about ${name} on ${plane}`;
  if (word === "no-data") return `The health of ${name} on ${plane} is unknown`;
  if (word === "up") return unhealthy ? `${name} may not be running on ${plane}` : `${name} is healthy on ${plane}`;
  return `${name} is ${word} on ${plane}`;
}

/** The time of day, with the date if it is not today. */
export const when = ms => (localDay(ms) === localDay(now()) ? localClock(ms) : moment(ms));
export const ago = ms => `${seconds(Math.max(0, now() - ms))} ago`;

export const groupLink = name => h("a", { href: `#/group/${name}` }, name);
export const siteLink = (name, words = name) => h("a", { href: `#/site/${name}` }, words);
export const switchoverLink = (id, words = id) => h("a", { href: `#/switchover/${id}` }, words);

const ISO_TIME = /(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{3})?Z)/;
const localTimes = text => text.split(ISO_TIME).map((piece, place) => (
  place % 2 && Date.parse(piece) ? when(Date.parse(piece)) : keepUnits(piece)));

/** Renders a message from the API, with text between backticks as code, and times in the local time zone. */
export const prose = text => text.split(/`([^`]+)`/).map((piece, place) => (place % 2 ? h("code", piece) : localTimes(piece)));

export const section = (title, ...children) => h("section.stack.panel", h("h2", title), children);
/** A section that shows only its title until a person opens it, or `open` becomes true. */
export const folded = (title, open, ...children) => (
  h("details.fold", { key: title, open }, h("summary", h("h2", title)), h("div.stack", children)));
export const heading = (title, ...below) => h("header.say", h("h1", { tabindex: "-1" }, title), below.map(it => it && h("p.soft", it)));

/** Draws the result of `read`, or says why there is no data. */
export function loaded({ data, error }, draw) {
  return [error && h("p.notice", { role: "alert" }, prose(error.message)), data ? draw(data) : !error && h("p.soft", "Loading…")];
}

/** A table whose rows become cards on a phone. `cells(item)` begins with the cell that names the row. */
export function table(columns, list, key, cells, empty) {
  if (list.length === 0) return h("p.soft", empty);
  const row = item => h("tr", { key: key(item) }, cells(item).map((cell, place) => (
    place === 0 ? h("th", { scope: "row" }, cell) : h("td", { "data-label": columns[place] }, cell))));
  return h("table", h("thead", h("tr", columns.map(name => h("th", { scope: "col" }, name)))), h("tbody", list.map(row)));
}

/** Whether a split has users on both planes. */
export const isSplit = row => Boolean(row.split && row.share);

/** The tag that says where the users of a group are. */
export function usersTag({ plane, share }, on) {
  const percent = on === plane ? 100 - share : share;
  return percent > 0 && h("span.tag", percent < 100 ? `${percent} % of users` : "users");
}

function evidence({ verdict: word, worst, votes, services, up, sleep }) {
  if (sleep) return sleep === "asleep" ? "Biplane wakes it before users move there." : "Biplane waits until it is healthy.";
  const observers = live.overview.members.length;
  if (word === "up") return services === 1 ? "Its critical service is up." : `All ${services} critical services are up.`;
  const others = services > 1 ? ` ${up} of ${count(services, "critical service")} up.` : "";
  if (word === "no-data") return `Too few observers can check ${worst ?? "it"}.${others}`;
  return `${votes} of ${count(observers, "observer")} report ${worst} as unhealthy.${others}`;
}

/** Renders both planes of a group, always in the same order. `to` adds an arrow. */
export function planes(row, to) {
  const [first, second] = live.overview.planes.map(({ name, drained }) => {
    const health = row.health[name];
    return h("div.plane", { class: (name === row.plane || isSplit(row)) && "active" },
      h("p.head", h("b", name), usersTag(row, name)),
      h("p", planeState(health), health.since && !health.users_fail && h("span.small", " since ", when(health.since))),
      h("p.small", evidence(health)),
      row.database && h("p", databaseRole(row, name)),
      drained != null && h("p.small.wrong", "Excluded as a target."));
  });
  return h("div.planes", first, h("div.way", to && sign(to === live.overview.planes[0].name ? "left" : "right")), second,
    Object.entries(row.health).map(([name, it]) => it.users_fail && h("p.small.wrong", h("b", `On ${name}: `), stop(it.users_fail))));
}

/** The new verdict in an event about the health of one service or of many. */
export const verdictOf = ({ about, reasons }) => about?.verdict ?? reasons?.text?.fields?.health;

/** The events about health that tell of the end of a failure. */
const RELIEFS = ["users_failures_ended", "users_evidence_ended", "way_in_evidence_ended", "gateway_address_returned"];

function tone(event) {
  const { kind, reasons } = event;
  if (kind === "switchover" || kind === "route") return "moving";
  // Each change of a check leaves it without data for a moment, so that is not drawn as a failure.
  const fails = kind === "health" && !["up", "no-data"].includes(verdictOf(event)) && !RELIEFS.includes(reasons?.text?.kind);
  return fails || ["alarm_raised", "approval_requested"].includes(reasons?.text?.kind) ? "wrong" : null;
}

const NOUNS = { s: "Switchover", p: "Approval request", a: "Alarm", d: "Drill", g: "Shift", v: "Evacuation" };

/** Returns an event's text for a timeline. Adds its group, and replaces a leading id by a noun. */
export function eventWords({ group, text, reasons }) {
  const { kind, fields } = reasons?.text ?? {};
  const words = kind === "alarm_raised" ? `Alarm: ${text.slice(text.indexOf(": ") + 2)}`
    : kind === "alarm_cleared" ? `The alarm “${fields.alarm_kind.replaceAll("-", " ")}: ${fields.subject}” has ended`
      : text.replace(/^([spadgv])\d+-\d+/, (_, letter) => NOUNS[letter]);
  return group && !words.includes(group) ? `${group}: ${words}` : words;
}

/**
 * Whether an event is an alarm that only repeats the event of an approval request or a failover.
 */
export const isEcho = ({ kind, reasons }) => kind === "alarm" && ["ask", "failover"].includes(reasons?.text?.fields?.alarm_kind);

/** Renders events as a timeline. */
export function timeline(all, precise) {
  const events = all.filter(event => !isEcho(event));
  if (events.length === 0) return h("p.soft", "No events.");
  return h("ol.timeline.small", events.map(event => h("li", { key: event.id, "data-tone": tone(event) },
    h("span.soft.at", precise ? localExact(event.at) : when(event.at)),
    prose(eventWords(event)))));
}
