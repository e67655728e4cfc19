// The page of a switchover or an outage: its impact, its timeline, and then the evidence.

import { query } from "./api.js";
import { eventCharts } from "./chart.js";
import { tell } from "./confirm.js";
import { h } from "./dom.js";
import { exact, moment } from "./format.js";
import { impact, impactText } from "./impact.js";
import { live, read } from "./live.js";
import { MARKS, milestoneList, milestoneText, requestMilestones } from "./milestones.js";
import {
  bad, eventWords, folded, good, groupLink, heading, isEcho, loaded, marked, section, table, timeline, verdictOf, when,
} from "./parts.js";
import { againstGoal, controls, figures, hasEnded, isOutage, milestones, result, stages, title } from "./switchover.js";

/** Milliseconds before and after a switchover whose events may belong to it. */
const AROUND = 120000;
/** The kinds of events that would only repeat the milestones of a record. */
const REPEATS = ["switchover", "route", "health", "alarm", "lease"];

function aside({ at, text, reasons }) {
  const isRequest = reasons?.text?.kind === "approval_requested";
  return { wall: at, mark: MARKS.aside, words: isRequest ? "Approval was requested" : eventWords({ text }) };
}

async function share(text) {
  try {
    if (navigator.share && matchMedia("(pointer: coarse)").matches) return await navigator.share({ text });
    await navigator.clipboard.writeText(text);
    tell("The impact, the timeline and the link are on the clipboard.");
  } catch (error) {
    if (error.name !== "AbortError") tell("The browser did not allow copying. Select the text, or send this page's address.");
  }
}

/**
 * Renders an incident. `kind` is "Switchover" or "Outage", `events` is like the result of `read`,
 * `ended` is missing while it goes on, and `controls` are drawn below the timeline.
 */
export function incidentPage(record, incident) {
  const { id, group, hooks, failed_checks: checks } = record;
  const { kind, mark, began, ended, related, events } = incident;
  const logged = events.data?.filter(event => !isEcho(event)) ?? [];
  const asides = logged.filter(it => !REPEATS.includes(it.kind) && it.reasons?.text?.kind !== "approval_carried_out").map(aside);
  const all = [...incident.milestones, ...requestMilestones(record)];
  const text = () => [
    `${incident.title} (cluster ${live.overview.cluster}, ${id}, ${moment(began)})`,
    impactText(incident.figures), milestoneText(all),
    ["All events:", ...logged.map(event => `${exact(event.at)} UTC  ${eventWords(event)}`)].join("\n"),
    `${location.origin}/#/${kind.toLowerCase()}/${id}`,
  ].filter(Boolean).join("\n\n");
  return [
    h("div.head",
      heading(mark ? marked(...mark, incident.title) : incident.title,
        [`${kind} ${id} of `, groupLink(group), ", ", moment(began), ". ", related]),
      h("button", { type: "button", disabled: !events.data, onclick: () => share(text()) }, "Share this incident")),
    incident.figures.length > 0 && section("Impact", impact(incident.figures)),
    section("Timeline", milestoneList([...asides, ...all]), incident.controls),
    eventCharts(group, began, ended),
    checks && section("What the checks saw", table(["Service", "Plane", "Check", "Result", "Seen by"], checks,
      it => checks.indexOf(it), it => [it.service, it.plane, it.check, it.saw, it.observers.join(", ")])),
    hooks && section("Hooks", table(["Hook", "Result"], hooks, it => it.hook, it => [
      it.hook, (it.passed ? good : bad)(it.text || (it.passed ? "passed" : "failed"))])),
    h("div.folds",
      incident.stages && folded("Recovery goals", false, table(["Stage", "At", "Time since the failure, at most"], incident.stages,
        it => it.name, it => [it.name, when(it.wall), againstGoal(it)])),
      folded("All events", Boolean(events.error), loaded(events, list => timeline(list, true)))),
    h("p.command.small", h("span.soft", "As a report: "), h("code", `biplane report ${id} --format md`)),
  ];
}

function eventsOf(record, began, ended) {
  const range = { from: began - AROUND, until: ended && ended + AROUND, limit: 100 };
  const { data, error } = read(query("/v1/events", { ...range, group: record.group }));
  const wide = read(query("/v1/events", { ...range, kind: "health" })).data?.events.filter(event => !event.group) ?? [];
  const belongs = event => {
    const { at, kind, about } = event;
    if (about?.switchover) return about.switchover === record.id;
    if (at >= began && (!ended || at <= ended)) return true;
    if (kind === "ask") return at < began && record.reasons?.by?.kind === "approved_author";
    // A check that was changed has no data for a moment, and then passes. That is no prelude to a failure.
    return kind === "health" && isOutage(record) && (at > began || !["no-data", "up"].includes(verdictOf(event)));
  };
  return { error, data: data && [...wide, ...data.events].filter(belongs).sort((one, other) => one.at - other.at) };
}

export function switchoverView(id) {
  const found = read(`/v1/switchovers/${encodeURIComponent(id)}`);
  // Prefer the record from the overview stream, which is newer than the one that was fetched.
  const record = live.overview.switchovers.find(it => it.id === id) ?? found.data;
  if (!record) return [heading(`Switchover ${id}`), loaded(found)];
  const [began, ended] = [record.steps[0].wall, hasEnded(record) && record.steps.at(-1).wall];
  return incidentPage(record, {
    kind: "Switchover", title: title(record), mark: result(record).mark, began, ended,
    related: record.drill && ["It is a part of ", h("a", { href: `#/practice/${record.drill}` }, `drill ${record.drill}`), "."],
    figures: figures(record), milestones: milestones(record), controls: controls(record),
    stages: isOutage(record) && stages(record), events: eventsOf(record, began, ended),
  });
}
