// The live picture of users, DNS, gateways, planes, databases and controllers.
//
// It is ordinary text and links in a grid, so that it wraps on a phone and a screen reader can read it. `picture.css` draws the arrows.

import { serverWords } from "./database.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { icon, sign } from "./icons.js";
import { isCurrent, live } from "./live.js";
import { groupLink, marked, planeState, siteLink } from "./parts.js";
import {
  UNKNOWN, brokenLinks, brokenPaths, dnsState, failingOn, failoverState, gatewaysState, groupsOn, mayNotRun, memberState, pathWords,
  percentOn, planeTotal, planesWithTotals, processes, sites,
} from "./states.js";
import { isFailingNow, rateWords } from "./users.js";

/** The most groups that the picture lists. `picture.css` has a row for each. */
const ROWS = 6;
/** The most broken paths that are named on one arrow. */
const PATHS = 2;

const unseen = text => h("span.unseen", text);

function entrance() {
  const part = (shape, name, state) => h("p", icon(shape), h("span", h("b", name), " ", marked(...state)));
  return h("div.entrance",
    h("p.users", icon("users"), h("b", "Users")),
    h("div.carriers", part("dns", "DNS", dnsState()), part("gateway", "Gateways", gatewaysState())));
}

function routeWords(plane, other) {
  if (!plane.routed) return "Standby";
  return other.routed ? `Users of ${groupsOn(plane)}` : "All users";
}

/** The arrow from DNS and gateways to a plane. */
function route(plane, other, brief) {
  // On the wall, a fault replaces the arrow's label, so it must be one that these users meet.
  const broken = brokenPaths(plane.name).filter(it => !brief || it.in_use || !plane.routed);
  const failing = failingOn(plane);
  const named = broken.slice(0, brief ? 1 : PATHS);
  const rates = isCurrent() && live.overview.users?.[plane.name];
  const isBroken = plane.routed > 0 ? broken.some(it => it.in_use) || failing || isFailingNow(rates) : broken.length;
  const tone = isBroken ? "broken" : isCurrent() && plane.routed > 0 && "intact";
  return h("div.route", { class: [plane.routed > 0 && "used", tone].filter(Boolean).join(" "), "data-plane": plane.name },
    h("p.who", !isCurrent() && !brief && "Last known: ", h("b", routeWords(plane, other)),
      unseen(plane.routed ? ` are sent to ${plane.name}.` : ` is ${plane.name}.`)),
    rates && !brief && h("p.rates", { class: isFailingNow(rates) && "wrong" }, rateWords(rates)),
    failing > 0 && !brief && h("p.fault", marked("wrong", "down",
      failing === plane.routed ? "sent to a failing plane" : `${count(failing, "group")} failing here`)),
    named.map(link => h("p.fault", { title: link.text }, marked("wrong", "down", brief ? "broken path" : pathWords(link),
      !brief && plane.routed > 0 && !link.in_use && `, the standby of ${link.group}`))),
    broken.length > named.length && !brief && h("p.fault", `and ${broken.length - named.length} more`));
}

/** A server's last report outlives the server, so its role counts only while its plane is not down. */
function server({ database, health }, plane) {
  const reported = database.servers[plane];
  if (!reported) return null;
  const old = reported.stale_since || health[plane].verdict === "down" || !isCurrent();
  const words = old ? `last reported: ${reported.role}` : serverWords(reported, database.lag_ms);
  return h("span.server", { class: old ? "soft" : reported.role === "forked" && "wrong" }, icon("database"), `Database: ${words}`);
}

function groupState(row, plane) {
  if (!isCurrent()) return marked(...UNKNOWN);
  return mayNotRun(row, plane) ? marked("wrong", "warn", "not allowed to run") : planeState(row.health[plane]);
}

function groupCell(row, plane, brief) {
  const percent = percentOn(row, plane);
  const error = isCurrent() && live.overview.topology.check_errors.find(it => it.group === row.name && it.plane === plane);
  return h("li", { key: row.name, class: percent > 0 && (row.unhealthy && isCurrent() ? "used failing" : "used") },
    h("b", brief ? row.name : groupLink(row.name)), " ",
    percent > 0 && h("span.tag", percent < 100 ? `${percent} %` : "users"), " ",
    groupState(row, plane),
    !brief && [error && !row.health[plane].sleep && h("span.saw", { title: error.saw }, error.saw), row.database && server(row, plane)]);
}

/** A bar of all groups on a plane, by state. Even one group in thousands gets a visible part. */
function bar(plane) {
  const parts = [["wrong", "down"], ["warn", "impaired"], ["soft", "unknown"], ["soft", "asleep"], ["fine", "up"]]
    .filter(([, state]) => plane[state] > 0)
    .map(([tone, state]) => ({ tone, state, width: Math.max(plane[state], live.overview.counts.groups / 40) }));
  const start = place => parts.slice(0, place).reduce((sum, it) => sum + it.width, 0);
  return [
    h("svg.bar", { viewBox: `0 0 ${start(parts.length)} 1`, preserveAspectRatio: "none", "aria-hidden": "true" },
      parts.map(({ tone, width }, place) => h("rect", { class: tone, x: start(place), width, height: 1 }))),
    h("span", "All groups: ", parts.map(({ state }) => `${plane[state].toLocaleString("en")} ${state}`).join(", ")),
  ];
}

/** The words for a controller on the wall, by the shape of its mark. */
const BRIEFLY = { up: "up", down: "lost", warn: "cut off", unknown: "unknown" };

function member(it, brief) {
  const [tone, shape, word] = memberState(it);
  const misses = brokenLinks("controller", "observer").filter(link => link.from === it.name);
  const fault = ({ kind, to, text }) => h("span.misses", { title: text },
    kind === "observer" ? `sees ${to} as down` : `cannot reach ${to}`);
  const mark = misses.length && tone === "fine" ? ["warn", "warn"] : [tone, shape];
  return h("li", { key: it.name, class: mark[0] },
    h("b", it.name), " ", marked(...mark, brief ? BRIEFLY[mark[1]] : word), !brief && misses.map(fault));
}

const chips = (label, items) => items.length > 0 && h("div.members", { key: label },
  h("p", items.length > 1 ? `${label}s` : label), h("ul", items));

const chip = ({ name, state }) => h("li", { key: name, class: state[0] }, h("b", name), " ", marked(...state));

/** The processes of a site. The wall has room only for its controllers. */
function residents({ members, processes: others }, brief) {
  const label = members.every(it => it.kind === "observer") ? "Observer" : "Controller";
  const controllers = members.map(it => member(it, brief));
  if (brief) return members.length > 0 && h("div.members", icon("cluster"), unseen(label), h("ul", controllers));
  return h("div.residents", chips(label, controllers),
    ["Gateway", "Driver", "Agent"].map(kind => chips(kind, others.filter(it => it.label === kind).map(chip))));
}

const siteTitle = ({ name, lost }, brief) => h("p.title",
  brief ? `Site ${name}` : siteLink(name, `Site ${name}`), lost && [" ", marked("lost", "down", "unreachable")]);

function side(plane, site, rows, brief) {
  const state = planeTotal(plane, brief);
  const excluded = plane.drained != null && marked("warn", "idle", "excluded");
  return h("div.site", { class: site.lost && "lost", role: "group", "aria-label": `Plane ${plane.name}`, "data-plane": plane.name },
    !brief && siteTitle(site),
    h("p.total", { class: state[0] }, icon("plane"), h("b", plane.name), " ",
      brief && site.lost ? marked("lost", "down", "site unreachable") : marked(...state), !brief && excluded),
    h("ul.rows", rows.map(row => groupCell(row, plane.name, brief))),
    !brief && isCurrent() && live.overview.counts.groups > rows.length && h("p.rest", bar(plane)),
    // Both planes can be at one site, whose processes are then drawn once.
    site.planes[0].name === plane.name && residents(site, brief));
}

function replication({ database, health }, first) {
  const [plane, standby] = Object.entries(database.servers).find(([, it]) => it.role === "standby") ?? [];
  const bothUp = Object.values(health).every(it => it.verdict !== "down");
  const streams = standby?.streaming && !standby.stale_since && bothUp;
  return h("span.copies", { class: streams ? "soft" : "warn" },
    streams ? [plane === first && sign("left"), "replicates", unseen(` to ${plane}`), plane !== first && sign("right")] : "no replica");
}

/** The column between the planes: whether each group could move across. */
function between(rows, first, brief) {
  const { groups } = live.overview.counts;
  const more = groups - rows.length;
  return h("div.between", { role: "group", "aria-label": "Readiness for a failover" },
    h("p.total", brief && more > 0 ? `+ ${more.toLocaleString("en")}` : "Failover"),
    h("ul.rows", rows.map(row => h("li", { key: row.name }, unseen(`${row.name}: `), marked(...failoverState(row, brief)),
      row.database && isCurrent() && !brief && replication(row, first)))),
    !brief && more > 0 && h("p.rest", h("a", { href: "#/groups" }, `${more.toLocaleString("en")} more`, unseen(" groups"))));
}

/** Draws the picture. With `brief` it has fewer words and no links, for the wall. `limit` is the most groups to list. */
export function picture({ brief = false, limit = ROWS } = {}) {
  const [first, second] = planesWithTotals();
  if (!first) return null;
  const all = sites();
  const rows = live.overview.groups.slice(0, limit);
  // The overview has the groups that need attention first. If all fit, their rows need not jump during an incident.
  if (rows.length === live.overview.counts.groups) rows.sort((one, other) => one.name.localeCompare(other.name));
  const sideOf = plane => side(plane, all.find(it => it.name === plane.site), rows, brief);
  const elsewhere = all.filter(it => it.planes.length === 0 && (!brief || it.members.length > 0));
  const unplaced = brief ? [] : processes().filter(it => !it.site);
  return h("section.picture", { "aria-label": "Where users are sent, and what is broken", class: !isCurrent() && "stale" },
    entrance(),
    h("div.routes", route(first, second, brief), route(second, first, brief)),
    h("div.sites", sideOf(first), between(rows, first.name, brief), sideOf(second),
      h("div.elsewhere", elsewhere.map(site => h("div.site", { key: site.name, class: site.lost && "lost" },
        !brief && siteTitle(site), residents(site, brief))),
      unplaced.length > 0 && h("div.site", { key: "" }, h("p.title", "Site unknown"), residents({ members: [], processes: unplaced })))),
    !brief && h("p.legend", live.overview.users
      ? "Arrows show where the routes send users, and what gateways counted in the last ten seconds."
      : "Arrows show where the routes send users. They do not prove that users are served."));
}
