// The Now view: decisions that wait for a person, the picture, running operations, and the groups. Also the list of all groups.

import { approve, approveAll, deny } from "./actions.js";
import { alarmList } from "./alarms.js";
import { query } from "./api.js";
import { advised, findingCard } from "./compare.js";
import { buttons, field } from "./confirm.js";
import { databaseRole } from "./database.js";
import { h } from "./dom.js";
import { count, seconds, stop } from "./format.js";
import { headline, nextStep, question, totals, whereabouts } from "./headline.js";
import { isCurrent, live, now, read, redraw, shownTeam } from "./live.js";
import {
  ago, groupLink, heading, loaded, marked, moving, planeState, planes, prose, section, switchoverLink, table, timeline, usersTag, when,
} from "./parts.js";
import { picture } from "./picture.js";
import { card, hasEnded, isOutage, needsPerson, result, title } from "./switchover.js";

/**
 * Renders the error of the failed service's check. The error is fetched once, and placed below the
 * buttons so that they do not move when it arrives.
 */
function lastFault({ name, plane, health }) {
  const { worst } = health[plane];
  const observers = Object.values((worst && read(`/v1/explain/${name}`, { fixed: true }).data?.observers) ?? {});
  const samples = observers.flatMap(it => Object.values(it.checks?.[worst]?.[plane] ?? {})).flatMap(check => check.samples);
  const error = samples.find(sample => sample.error)?.error;
  return error && h("p.small", `The check of ${worst} on ${plane} failed with: `, h("b", stop(error)));
}

function unanswered({ ask, group: { name, plane, mode } }) {
  if (ask.certifies) return `If nobody answers, ${name} stays without an active plane.`;
  return `If nobody answers, ${name} stays on ${plane}${mode === "ask" && !ask.proposed_by ? ", because its mode is `ask`" : ""}.`;
}

export function askCard(open) {
  const { ask, expires, group } = open;
  const alarm = live.overview.alarms.find(it => it.kind === "ask" && it.group === group.name);
  const alone = live.overview.counts.asks === 1 && location.hash.length < 3 && isCurrent();
  return h("section.card.urgent", { key: ask.id },
    h("div.head", h("h2", alone ? "Your decision is needed" : question(open)),
      h("p.small", h("b", seconds(Math.max(0, expires - now()))), " left to answer")),
    planes(group, ask.to),
    (ask.proposed_by || ask.certifies || ask.steps) && h("p", prose(stop(ask.cause))),
    ask.data_loss && h("p", h("b", "Data: "), stop(ask.data_loss)),
    buttons({ ...approve(ask), main: group.health[ask.to].verdict === "up" }, deny(ask, group.plane)),
    advised(ask),
    live.overview.counts.asks <= 3 && lastFault(group),
    h("p.small", prose(unanswered(open)), alarm?.acknowledged && ` ${alarm.acknowledged.by} is looking after it.`),
    h("p.links.small", location.hash !== `#/group/${group.name}` && h("a", { href: `#/group/${group.name}` }, "All evidence"),
      h("span.soft", `Last passed drill: ${group.drilled ? ago(group.drilled) : "none"}`)));
}

/** The most approval requests that get a card. More cards would push the alarms several screens down. */
const FULL_CARDS = 2;

const askRow = open => h("li.small", { key: open.ask.id },
  h("p", h("a", { href: `#/group/${open.group.name}` }, question(open))), buttons({ ...approve(open.ask), main: false }));

export function frozenWords({ frozen, frozen_by: by }) {
  return `Frozen${by ? ` by ${by.by}` : ""}${by?.until ? ` until ${when(by.until)}` : ""}${frozen ? `: ${frozen}` : ""}`;
}

function doing(row) {
  const { name, switchover, drill, shift, frozen, decision, because, unhealthy, mode } = row;
  const standby = Object.entries(row.health).find(([plane, health]) => plane !== row.plane && health.verdict !== "up" && !health.sleep);
  const { asks, alarms } = live.overview;
  if (asks.some(it => it.ask.group === name)) return h("b.wrong", "Waiting for approval");
  if (switchover) return h("a", { href: `#/switchover/${switchover}` }, moving("Switchover under way"));
  if (Object.values(row.health).every(it => it.verdict === "down" && !it.sleep)) return h("b.wrong", "Down on both planes");
  if (unhealthy) return [h("b.wrong", "Unhealthy: "), prose(because)];
  if (decision !== "stay") return prose(because);
  if (alarms.some(it => it.kind === "path-broken" && it.group === name)) return h("b.wrong", `A path to ${row.plane} is broken`);
  if (drill || shift) return h("a", { href: "#/practice" }, moving(drill ? "Drill running" : "Gradual shift running"));
  if (row.comparison) return h("b.warn", `Worse than usual on ${row.comparison.plane ?? "both planes"}`);
  if (frozen != null) return frozenWords(row);
  if (row.database?.no_guarantee) return [h("b.warn", "Not ready to fail over: "), prose(row.database.no_guarantee)];
  if (standby) return ["Healthy, but ", h("b.warn", `it cannot fail over to ${standby[0]}`)];
  if (row.split?.returns) return prose(because);
  if (mode === "observe") return h("span.soft", "Healthy; only observed");
  if (row.readiness?.because) return [h("b.warn", "Not ready to fail over: "), prose(row.readiness.because)];
  return h("span.soft", row.readiness?.unproven ? "Healthy; ready to fail over, but not verified" : "Healthy; ready to fail over");
}

function groupTable(rows) {
  const names = live.overview.planes.map(plane => plane.name);
  return h("div.groups", table(["Group", ...names, "State"], rows, row => row.name, row => [
    [groupLink(row.name), row.team && !shownTeam() && h("span.small.soft", ` ${row.team}`)],
    ...names.map(name => [planeState(row.health[name]), " ", usersTag(row, name), databaseRole(row, name)]),
    doing(row),
  ], "No group matches."));
}

/** The most milliseconds between a change of route and another event of the same switchover. */
const SAME_SWITCHOVER = 10000;

/** Leaves out the events that the page tells elsewhere: those of open alarms, and all but the newest of each switchover. */
function digest(events) {
  const moves = events.filter(it => it.kind === "switchover");
  return events.filter(event => {
    const { kind, group, at, about } = event;
    if (kind === "alarm") return !live.overview.alarms.some(it => it.id === about?.alarm);
    if (kind === "route") return !moves.some(it => it.group === group && Math.abs(it.at - at) < SAME_SWITCHOVER);
    return kind !== "switchover" || moves.find(it => it.about?.switchover === about?.switchover) === event;
  });
}

export function nowView() {
  const { asks, switchovers, groups, counts, warnings, events, summary } = live.overview;
  const current = isCurrent();
  const advice = current && nextStep();
  const prominent = it => !hasEnded(it) || it === (switchovers.find(isOutage) ?? switchovers[0]) || it === switchovers[0];
  const others = switchovers.filter(it => !prominent(it));
  return [
    h("div.say",
      h("div", { "aria-live": "polite" }, heading(current ? marked(...headline()) : "The last known state")),
      // The rates change every second, which a screen reader must not announce.
      h("p.soft", current ? summary.users : whereabouts())),
    h("div.board",
      h("div.stack.wide.decisions",
        advice && h("p.notice", h("b", "Next step: "), prose(advice)),
        shownTeam() && buttons(approveAll(shownTeam())),
        asks.slice(0, FULL_CARDS).map(askCard),
        asks.length > FULL_CARDS && h("section.card.urgent", h("h2", "More decisions"), h("ul.list", asks.slice(FULL_CARDS).map(askRow))),
        counts.asks > asks.length && h("p", `${counts.asks - asks.length} more requests follow when these are answered.`),
        switchovers.filter(needsPerson).map(card)),
      h("div.stack.wide.present",
        picture(),
        current && groups.filter(it => it.comparison).slice(0, 3).map(findingCard),
        switchovers.filter(it => prominent(it) && !needsPerson(it)).map(card),
        others.length > 0 && section("Other recent switchovers", h("ul.list", others.map(it => h("li", { key: it.id },
          h("p", marked(...result(it).mark), switchoverLink(it.id, title(it)), it.drill && " (drill)"),
          h("p.small.soft", ago(it.steps.at(-1).wall)))))),
        current && warnings.length > 0 && h("ul.notice", warnings.map(text => h("li", prose(stop(text))))),
        section("Groups", groupTable(groups.slice(0, 20)),
          counts.groups > 20 && h("p.links", h("a", { href: "#/groups" }, `All ${count(counts.groups, "group")}`)))),
      h("div.stack.wide.aside",
        alarmList(),
        section("Latest events", timeline(digest(events).slice(0, 8)), h("p.links.small", h("a", { href: "#/audit" }, "All events"))))),
  ];
}

const PAGE = 50;
const page = { search: "", skip: 0 };

export function groupsView() {
  const turn = change => {
    Object.assign(page, change);
    redraw();
  };
  const found = page.search.trim() || page.skip ? read(query("/v1/overview", { ...page, team: shownTeam() })) : { data: live.overview };
  return [
    heading("Groups", totals().join(" · ")),
    h("div.filters", { role: "search" },
      field({ name: "search", label: "Find a group", hint: "(any part of its name)", type: "search", value: page.search },
        search => turn({ search, skip: 0 }))),
    h("div.panel", loaded(found, ({ groups }) => groupTable(groups))),
    (page.skip > 0 || found.data?.counts.matching > PAGE) && h("div.actions",
      page.skip > 0 && h("button", { type: "button", onclick: () => turn({ skip: page.skip - PAGE }) }, "Previous"),
      !(found.data?.counts.matching <= page.skip + PAGE) && h("button", { type: "button", onclick: () => turn({ skip: page.skip + PAGE }) },
        "Next"),
      h("p.small.soft", `Page ${page.skip / PAGE + 1}. Unhealthy groups come first.`)),
  ];
}
