// The states of sites, planes, controllers, DNS and gateways, as far as the overview has evidence for them.
//
// A state is `[tone, shape, word]`: the arguments of `marked`.

import { count } from "./format.js";
import { isCurrent, isLive, live } from "./live.js";

export const UNKNOWN = ["soft", "unknown", "unknown"];

/** The planes, each with its totals. */
export const planesWithTotals = () => live.overview.planes.map((plane, place) => ({ ...plane, ...live.overview.topology.planes[place] }));

/** The gateways, drivers' targets and agents that the overview lists, each with its `site`, if that is known, and its `state`. */
export function processes() {
  const { gateways, planes, topology } = live.overview;
  const state = (trouble, behind) => {
    if (!isCurrent()) return UNKNOWN;
    if (trouble) return ["wrong", "down", trouble];
    return behind ? ["moving", "wait", "behind"] : ["fine", "up", "reports"];
  };
  return [
    ...gateways.map(({ name, site, driver, silent, behind }) => (
      { name, site, label: driver ? "Driver" : "Gateway", state: state(silent && "silent", behind) })),
    ...topology.agents.map(({ name, plane, trouble }) => (
      { name, site: planes.find(it => it.name === plane)?.site, label: "Agent", state: state(trouble) })),
  ];
}

/** The sites, each with its planes, controllers, observers and other processes. Those with a plane come first. */
export function sites() {
  const { members, topology } = live.overview;
  const planes = planesWithTotals();
  const others = processes().filter(it => it.site);
  return [...new Set([...planes, ...members, ...others].map(it => it.site))].map(name => ({
    name, lost: isCurrent() && topology.lost_sites.includes(name),
    planes: planes.filter(it => it.site === name), members: members.filter(it => it.site === name),
    processes: others.filter(it => it.site === name),
  }));
}

/** The state of a plane over all groups. `brief` leaves out their number. */
export function planeTotal({ name, up, down, impaired, unknown, asleep }, brief) {
  const all = up + down + impaired + unknown + asleep;
  const total = brief ? "" : ` of ${all.toLocaleString("en")}`;
  const part = (number, word) => (number === all ? word : `${number.toLocaleString("en")}${total} ${word}`);
  if (!isCurrent() || all === 0) return UNKNOWN;
  if (down) return ["wrong", down === all ? "down" : "warn", part(down, "down")];
  if (impaired) return ["warn", "warn", part(impaired, "impaired")];
  if (notRunning(name)) return ["warn", "warn", part(notRunning(name), "not allowed to run")];
  if (unknown) return ["soft", "unknown", part(unknown, "unknown")];
  return up ? ["fine", "up", "up"] : ["soft", "idle", "asleep"];
}

export const isAllDown = plane => planeTotal(plane)[1] === "down";

/** The broken links of the given kinds. Without a quorum they are out of date, so there are none. */
export function brokenLinks(...kinds) {
  const { topology, groups } = live.overview;
  // The switchover of an exclusive group stops it on the old plane, so a gateway's failed check there says nothing about the path.
  const isExpected = ({ kind, to }) => kind === "gateway" && groups.some(row => row.exclusive && row.switchover && row.plane === to);
  return isCurrent() ? topology.broken_links.filter(it => kinds.includes(it.kind) && !isExpected(it)) : [];
}

/** Whether a group passes its checks on its active plane, although no agent is known to run it there. */
export function mayNotRun({ plane, share, unhealthy, health }, on) {
  return isCurrent() && unhealthy && plane === on && !share && health[on].verdict === "up" && !health[on].users_fail;
}

const notRunning = plane => live.overview.groups.filter(row => mayNotRun(row, plane)).length;

/** The number of groups whose users are sent to a plane that is known not to serve them well. */
export const failingOn = plane => (isCurrent() ? plane.routed_failing + notRunning(plane.name) : 0);

/** The broken links on the users' way to a plane. */
export const brokenPaths = plane => brokenLinks("gateway", "driver", "address").filter(it => it.to === plane);

const PARTIES = { gateway: "Gateway", driver: "Driver target", address: "DNS address" };

export function pathWords({ kind, from, to }) {
  return `${PARTIES[kind]} ${from} ${kind === "gateway" ? "cannot reach" : "does not lead to"} ${to}`;
}

/** A controller's own contacts are current also without a quorum, so this needs only a live page. */
export function memberState({ role, kind, isolated }) {
  if (!isLive()) return UNKNOWN;
  if (role === "lost") return ["wrong", "down", "unreachable"];
  if (role === "apart") return ["wrong", "warn", "not in the quorum"];
  if (!live.overview.quorum) return ["warn", "warn", "no quorum"];
  if (isolated) return ["warn", "warn", "isolated"];
  return ["fine", "up", kind === "witness" ? `witness, ${role}` : role];
}

export function dnsState() {
  const { members, topology, alarms } = live.overview;
  const servers = members.filter(it => it.dns);
  if (topology.dns_names === 0 || servers.length === 0) return ["soft", "idle", "not used"];
  if (!isCurrent()) return UNKNOWN;
  const silent = brokenLinks("name-server").map(it => it.from);
  const isBehind = ({ name }) => alarms.some(it => it.kind === "dns-behind" && it.subject === name);
  const working = servers.filter(it => !["lost", "apart"].includes(it.role) && !silent.includes(it.dns) && !isBehind(it)).length;
  if (working === servers.length) return ["fine", "up", count(working, "server")];
  return [...(working ? ["warn", "warn"] : ["wrong", "down"]), `${working} of ${count(servers.length, "server")}`];
}

/** The overview lists gateways with a problem first, and only a few. So numbers of problems are lower bounds if the list is full. */
export function gatewaysState() {
  const { gateways, counts } = live.overview;
  if (counts.gateways === 0) return ["soft", "idle", "none"];
  if (!isCurrent()) return UNKNOWN;
  const some = (names, word) => {
    const more = names.length === gateways.length && counts.gateways > names.length;
    return names.length === 1 ? `${names[0]} ${word}` : `${names.length}${more ? " or more" : ""} ${word}`;
  };
  const named = test => gateways.filter(test).map(it => it.name);
  const [silent, behind] = [named(it => it.silent), named(it => it.behind)];
  const cut = brokenLinks("gateway", "driver");
  if (silent.length) return ["wrong", "down", some(silent, "silent")];
  if (cut.length) return ["warn", "warn", cut.length === 1 ? "broken path" : "broken paths"];
  if (behind.length) return ["moving", "wait", some(behind, "behind")];
  return ["fine", "up", `${counts.gateways.toLocaleString("en")} in sync`];
}

/** Whether a group could fail over now, or what it does instead. */
export function failoverState({ name, switchover, frozen, mode, readiness }, brief) {
  if (!isCurrent()) return UNKNOWN;
  if (live.overview.asks.some(it => it.ask.group === name)) return ["wrong", "warn", brief ? "approve?" : "needs approval"];
  if (switchover) return ["moving", "wait", "moving"];
  if (frozen != null) return ["warn", "idle", "frozen"];
  if (mode === "observe") return ["soft", "idle", "manual"];
  if (!readiness) return UNKNOWN;
  if (!readiness.ready) return ["warn", "warn", "not ready"];
  return readiness.unproven ? ["soft", "unknown", "not verified"] : ["fine", "up", "ready"];
}

/** The percentage of a group's users that its route sends to a plane. */
export const percentOn = ({ plane, share }, on) => (on === plane ? 100 - share : share);

/** The most groups that are named in one phrase. */
const NAMED = 3;

/** "shop, pay (30 %)" or "120 groups": the groups whose routes lead to a plane. */
export function groupsOn({ name, routed }) {
  const rows = live.overview.groups.filter(row => percentOn(row, name) > 0);
  if (routed > NAMED || rows.length < routed) return count(routed, "group");
  return rows.map(row => (row.share ? `${row.name} (${percentOn(row, name)} %)` : row.name)).sort().join(", ");
}
