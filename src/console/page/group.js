// The view of one group: why it is on its plane, what each observer sees, and what would move it.

import { certify, freeze, otherPlane, shiftToSplit, startDrill, switchTo, thaw } from "./actions.js";
import { query } from "./api.js";
import { groupCharts } from "./chart.js";
import { comparisonSection, unusual } from "./compare.js";
import { buttons } from "./confirm.js";
import { databaseRole, guaranteeWords, serverNotes, serverRole } from "./database.js";
import { h } from "./dom.js";
import { span, stop } from "./format.js";
import { switchoverTable } from "./history.js";
import { live, read } from "./live.js";
import { askCard, frozenWords } from "./now.js";
import { bad, condition, folded, good, heading, isSplit, loaded, planes, prose, section, table, timeline, verdict, when } from "./parts.js";
import { readinessSection } from "./ready.js";
import { card, fenceWords, hasEnded } from "./switchover.js";

const GUARDS = {
  source: "Active plane has failed", target: "Target is healthy", drain: "Target is allowed", flap: "Target is stable",
  freeze: "Not frozen", dwell: "Cooldown is over", budget: "Within the budget", "in-flight": "No other switchover",
  sites: "Votes from enough sites", mode: "Mode allows it", rules: "Safety rules allow it", data: "Target has the data",
  trial: "Last trial",
};
const MODES = {
  auto: "If its plane fails, Biplane moves it automatically.",
  ask: "If its plane fails, Biplane asks before it moves it.",
  observe: "It is only observed, and never fails over by itself.",
};

/** What one observer says of one service on one plane, with the newest sample of each check. */
function sighting(name, observer, service, plane) {
  const checks = Object.entries(observer.checks?.[service]?.[plane] ?? {});
  const sample = ({ samples: [last] }) => (last ? last.error ?? `passed in ${span(Math.max(1, last.took_us / 1000))}` : "no sample yet");
  return h("li.small", `${name}: `, verdict(observer.reports[service]?.[plane]), observer.why && ` (not counted: ${observer.why})`,
    checks.map(([check, seen]) => h("span.soft.sample", `${check}: ${sample(seen)}`)));
}

function services({ group, observers }) {
  const names = live.overview.planes.map(plane => plane.name);
  const troubled = service => Object.values(service.planes).some(it => it.verdict !== "up" && !it.sleep);
  const sorted = [...group.services].sort((one, other) => troubled(other) - troubled(one));
  return folded("Services, and what each observer sees", sorted.some(troubled),
    table(["Service", ...names], sorted.slice(0, 50), it => it.name, ({ name, critical, planes: on }) => [
      [name, !critical && h("span.small.soft", " (not critical)")],
      ...names.map(plane => [
        verdict(on[plane].sleep ?? on[plane].verdict), on[plane].since && h("span.small.soft", " since ", when(on[plane].since)),
        h("ul", Object.entries(observers).map(([observer, seen]) => sighting(observer, seen, name, plane))),
      ]),
    ]),
    sorted.length > 50 && h("p.soft", `${sorted.length - 50} more: `, h("code", `biplane explain ${group.name} --details`)));
}

function lease({ name, lease: held, lag, switchover }) {
  const { plane, fence, holders } = held;
  const state = it => {
    if (fence?.left > 0 && it.plane === fence.plane) return bad("may still be running");
    if (it.trouble) return bad(it.trouble);
    return it.standing !== "live" ? it.standing : it.acts ? "running" : it.plane === plane ? bad("has not started") : "standing by";
  };
  return folded("Lease", Boolean(fence) || holders.some(it => it.trouble || (it.plane === plane && !it.acts)),
    h("p", fence ? fenceWords(name, held) : `${name} may run on one plane at a time. ${plane} has the lease.`,
      lag && ` ${lag.plane} is ${span(lag.lag_ms)} behind.`),
    table(["Holder", "Host", "Plane", "State"], holders, it => `${it.name}/${it.plane}`, it => [it.name, it.host, it.plane, state(it)],
      "No agent or gateway is registered."),
    fence?.left > 0 && !switchover && buttons(certify(name, fence)));
}

function databaseSection(group) {
  const { name, servers, guarantee, stores = [] } = group.database;
  const notice = h("p", { class: !guarantee && "notice" }, prose(guaranteeWords(group.database)));
  if (stores.length > 0) {
    const rows = stores.flatMap(store => Object.entries(store.servers).map(([plane, server]) => ({ store, plane, server })));
    return section("Stores", notice, table(["Store", "Plane", "Role", "Note"], rows, it => `${it.store.name}/${it.plane}`,
      ({ store, plane, server }) => [store.name, plane, serverRole(server, store.lag_ms), serverNotes(server)]));
  }
  return section(`Database ${name}`, notice,
    table(["Plane", "Role", "Note"], Object.entries(servers), ([plane]) => plane,
      ([plane, server]) => [plane, databaseRole(group, plane), serverNotes(server)]));
}

/** An address that may wrap before each part of its path, but not inside its host or port. */
const address = text => h("code", text.split(/(?<!\/)(?=[/?](?!\/))/).map(part => h("span", part)));

function addresses({ names, routes, gateways, checks, more }) {
  const row = (title, kind, on) => ({ title, kind, on });
  const rows = [
    ...names.map(it => row(it.name, "DNS name", it.planes)),
    ...routes.map(it => row(it.name, it.front_door ? `route, public at ${it.front_door}` : "route", it.planes)),
    ...checks.map(it => row(it.service, `health check “${it.check}”`, it.planes)),
  ];
  const planeNames = live.overview.planes.map(plane => plane.name);
  const gateway = name => (live.overview.gateways.some(it => it.name === name && it.silent) ? bad(`${name} (silent)`) : h("b", name));
  return [
    table(["What", ...planeNames], rows, it => `${it.kind}/${it.title}`, ({ title, kind, on }) => [
      [title, h("span.small.soft", kind)], ...planeNames.map(plane => [on[plane] ?? []].flat().map(address)),
    ]),
    gateways.length > 0 ? h("p", "Gateways and drivers: ", gateways.map((name, place) => [place > 0 && ", ", gateway(name)]))
      : routes.length > 0 && h("p.soft", "No gateway or driver has reported that it follows this group."),
    more > 0 && h("p.soft", `${more} more: `, h("code", "biplane config show")),
  ];
}

/** The actions for a group. A switch is the main one only if its target is healthy, and nothing else is under way. */
function actions(row, { asked, closed }) {
  const { name, plane, health, split, shift } = row;
  const target = otherPlane(plane);
  const excluded = live.overview.planes.find(it => it.name === target).drained != null;
  const fit = !excluded && (health[target].sleep || (health[target].verdict === "up" && !health[target].users_fail));
  const idle = !asked && !row.switchover && !row.drill && !shift;
  const advisable = fit && idle && (row.unhealthy || (row.readiness?.ready !== false && row.comparison?.advice?.helps !== false));
  const offSplit = split && Object.entries(split.configured).some(([on, share]) => split.current[on] !== share);
  return buttons(
    { ...switchTo(row, target), main: Boolean(advisable) },
    (closed || isSplit(row)) && { ...switchTo(row, plane), main: Boolean(closed) },
    offSplit && !shift && shiftToSplit(name),
    advisable && !row.unhealthy && !closed && !split && {
      ...startDrill({ group: name, kind: "switch", stay: "1m", goal: "" }), label: "Start a drill", main: false,
    },
    row.frozen == null ? freeze(name) : thaw(name));
}

function conditions({ guards, would_switch_if: missing }) {
  return folded("What a failover needs", false,
    missing.length > 0 && [h("p", "It fails over when all of this is true:"), h("ol.numbered", missing.map(it => h("li", prose(it))))],
    table(["Condition", "Met", "Now"], guards, it => it.guard, ({ guard, open, value }) => [
      GUARDS[guard] ?? guard, open ? good("yes") : guard === "source" ? "no" : bad("no"), prose(value)]));
}

/** The evidence, in sections that open by themselves if they show a problem. */
function details(name, explained, ask) {
  const newest = (path, limit) => read(query(path, { group: name, limit }));
  return h("div.folds",
    loaded(explained, data => [
      data.group.lease && lease(data.group),
      services(data),
      data.comparison && comparisonSection(data.comparison, live.overview.planes.map(plane => plane.name), ask),
      conditions(data),
    ]),
    folded("Addresses", false, h("div.addresses.stack", loaded(read(`/v1/groups/${name}/addresses`), addresses))),
    folded("Last switchovers", false, loaded(newest("/v1/switchovers", 5), switchoverTable)),
    folded("Events", false, loaded(newest("/v1/events", 15), ({ events }) => timeline([...events].reverse()))));
}

export function groupView(name) {
  const own = rows => rows?.find(it => it.name === name);
  const found = own(live.overview.groups) ? { data: live.overview } : read(query("/v1/overview", { search: name }));
  const row = own(found.data?.groups);
  if (!row) return [heading(name || "Group"), loaded(found, () => h("p", "There is no group with this name."))];
  const explained = read(`/v1/explain/${name}`, { every: 5000 });
  const { asks, switchovers } = live.overview;
  const ask = asks.find(it => it.ask.group === name);
  const running = switchovers.filter(it => it.group === name && !hasEnded(it));
  // After an aborted switchover an exclusive group may run nowhere. A switch to its own plane starts it again.
  const closed = explained.data?.group.lease && !explained.data.group.lease.plane && running.length === 0;
  return [
    heading(row.comparison && !row.unhealthy ? unusual(row) : condition(row), [
      `${(row.mode === "observe" || row.readiness?.ready !== false) && MODES[row.mode] || ""} Its route has epoch ${row.epoch}. `,
      row.frozen != null && `${stop(frozenWords(row))} `,
      row.unhealthy || row.decision !== "stay" ? !ask && ["Why it has not moved: ", prose(stop(row.because))]
        : row.split && ["Split: ", prose(stop(row.because))],
    ]),
    ask ? askCard(ask) : planes(row),
    h("div.group-actions", actions(row, { asked: Boolean(ask), closed })),
    running.map(card),
    readinessSection(name),
    explained.data?.group.database && databaseSection(explained.data.group),
    groupCharts(name),
    details(name, explained, ask?.ask),
  ];
}
