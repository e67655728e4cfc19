// One switchover: as a card while it is recent, and as an incident that can be shared.

import { certify, interventions, switchTo } from "./actions.js";
import { query } from "./api.js";
import { eventCharts } from "./chart.js";
import { buttons, tell } from "./confirm.js";
import { lossWords } from "./database.js";
import { h } from "./dom.js";
import { count, exact, moment, seconds, span, stop } from "./format.js";
import { isCurrent, live, now, read } from "./live.js";
import {
  ago, bad, eventWords, good, groupLink, heading, isEcho, loaded, moving, prose, section, switchoverLink, table, timeline, when,
} from "./parts.js";
import { arrival, isBroken, isUnverified } from "./ready.js";
import { impactWords } from "./users.js";

export const hasEnded = ({ state }) => ["done", "undone", "overtaken"].includes(state);
const step = (record, ...names) => record.steps.find(it => names.includes(it.step));
const doneStep = record => record.state === "done" && step(record, "verified", "unverified", "broken", "accepted");
/** Whether a switchover was caused by a real failure of a plane. */
export const isOutage = record => !record.drill && (["automatic", "approved"].includes(record.kind) || !!step(record, "detected"));

/**
 * Whether a switchover cannot continue without a person. One that is stuck in fencing keeps the
 * state `fencing`, so only its alarm shows that.
 */
export const needsPerson = ({ state, group }) => state === "stuck" || state === "paused"
  || (state === "fencing" && live.overview.alarms.some(it => it.kind === "stuck" && it.group === group));

export function title(record) {
  const { group, from, to, state } = record;
  if (state === "fencing" && needsPerson(record)) return `${group} cannot start on ${to} yet, and needs an operator`;
  if (state === "done" && isBroken(record)) return `${group} was switched to ${to}, but not all users were served`;
  if (state === "done") {
    return `${group} ${isOutage(record) ? "failed over" : "switched"} from ${from} to ${to}${isUnverified(record) ? ", not verified" : ""}`;
  }
  if (state === "undone") return `${group} did not move to ${to}`;
  if (state === "overtaken") return `The move of ${group} to ${to} was replaced by another`;
  if (state === "undoing") return `${group} is going back to ${from}`;
  if (state === "stuck" || state === "paused") return `The move of ${group} to ${to} is ${state}`;
  return `${group} is moving from ${from} to ${to}`;
}

/** The stages as `biplane report` counts them: a failure may have begun one check interval before it was detected. */
export function stages(record) {
  const [outage, first, goals] = [isOutage(record), record.steps[0], live.overview.goals];
  const before = outage ? record.seen_within_ms ?? 0 : 0;
  const serves = !record.verification || (record.verification.proven > 0 && !isBroken(record));
  return [
    ["Detected", outage && first, goals.detect_ms],
    ["Located", outage && (step(record, "located") ?? step(record, "decided")), goals.locate_ms],
    ["Decided", step(record, "decided")],
    ["Switched", step(record, "routed", "verifying")],
    ["Recovered", serves && doneStep(record), goals.recover_ms],
  ].filter(([, at]) => at).map(([name, at, goal]) => ({ name, wall: at.wall, ms: before + at.at - first.at, goal: outage && goal }));
}

export function againstGoal({ ms, goal }) {
  if (!goal) return span(ms);
  return ms <= goal ? good(`${span(ms)}, goal ${span(goal)}`) : bad(`${span(ms)}, missed the goal of ${span(goal)}`);
}

const WAITS = {
  prechecking: "Checking the target", preparing: "Running the hook", fencing: "Stopping the old plane",
  activating: "Starting the new plane", routing: "Changing the route", verifying: "Verifying", undoing: "Rolling back",
};
const STRIP = {
  detected: "Failure detected", decided: "Decided", fenced: "Old plane stopped", routed: "Route changed", verified: "Verified",
  unverified: "Not verified", broken: "Users cut off", accepted: "Not verified", abandoned: "Aborted", undone: "Rolled back",
  awake: "Target awake",
};

function strip(record) {
  const taken = record.steps.filter(it => STRIP[it.step]);
  const last = record.steps.at(-1);
  const waking = record.state === "prechecking" && record.steps.findLast(it => it.step !== "leader-changed").step === "waking";
  const waits = waking ? "Waking the target" : WAITS[record.stuck_in ?? record.state];
  return h("ol.strip",
    taken.map((it, place) => h("li", h("b", STRIP[it.step]),
      h("span.small.soft", place ? `+${span(it.at - taken[place - 1].at)}` : when(it.wall)))),
    waits && h("li.current", h("b", { class: record.stuck_in ? "wrong" : "moving" }, waits),
      isCurrent() && h("span.small.soft", `${record.stuck_in ? "stuck " : ""}for ${seconds(now() - last.wall)}`)));
}

/** What happened, in sentences that can be read out to a colleague. */
export function summary(record) {
  const { group, from, to, by, cause, kind, state, outcome, drill, converging, connections_lost: lost, delayed, skipped } = record;
  const done = doneStep(record);
  const failed = Object.values(record.ballots).flatMap(services => Object.keys(services)
    .filter(service => ["down", "degraded"].includes(services[service][from])));
  const what = [...new Set(failed)].join(", ") || group;
  const unseen = isOutage(record) && record.seen_within_ms
    ? `, which may have begun ${span(record.seen_within_ms)} before it was seen` : "";
  const took = done && (isOutage(record) ? record.seen_within_ms ?? 0 : 0) + done.at - record.steps[0].at;
  const within = done && `${span(took)}${isOutage(record) ? ` of the failure${unseen}` : ""}`;
  return [
    isOutage(record) && `${what} failed on ${from} at ${moment(record.steps[0].wall)}.`,
    record.failed_checks && `The check of ${record.failed_checks[0].service} failed with: ${stop(record.failed_checks[0].saw)}`,
    drill ? `This was drill ${drill}: nothing had failed.`
      : kind === "automatic" ? `Biplane decided by quorum to move ${group} to ${to}.`
      : kind === "approved" ? `${by} approved the failover to ${to}.`
      : record.evacuation ? `It was part of the evacuation of ${from}, by ${by}.`
      : `A ${kind} switchover to ${to} was started by ${by}${cause ? ` (${cause})` : ""}.`,
    record.advice && `At the time of the decision: ${record.advice.text}.`,
    delayed && `It was held back for ${span(delayed.ms)}: ${stop(delayed.why)}`,
    ...(done ? arrival(record, within) : []),
    state !== "done" && outcome && `${hasEnded(record) ? "Why" : "Now"}: ${stop(outcome)}`,
    !record.verification && converging.length > 0 && `These had not confirmed the new route yet: ${converging.join(", ")}.`,
    skipped.length > 0 && `Skipped: ${skipped.join("; ")}.`,
    lossWords(record),
    impactWords(record.users),
    lost > 0 && `Gateways lost ${count(lost, "connection")}.`,
    lost === 0 && !record.users && "Gateways counted no lost connection.",
  ].filter(Boolean);
}

/**
 * Describes which hosts may still run an exclusive group on the plane that the group is leaving.
 */
export function fenceWords(name, { fence, holders }) {
  if (!fence.left) return `${name} has stopped on ${fence.plane}. No plane has its lease yet.`;
  const hosts = [...new Set(holders.filter(it => it.plane === fence.plane).map(it => it.host))];
  return `${name} may still be running on ${fence.plane}: ${count(fence.left, "holder")} there did not confirm the stop. Check ${
    hosts.join(", ") || "its hosts"}. Biplane waits ${fence.wait_ms ? `at most ${span(fence.wait_ms)}` : "until the stop is confirmed"}.`;
}

function progress(record) {
  const { group, from, state, stuck_in: stuckIn } = record;
  const lease = state === "fencing" && read(`/v1/groups/${group}`, { every: 2000 }).data?.lease;
  // The new plane may have accepted writes, so going back takes a separate forced switchover.
  const back = stuckIn === "activating" && { ...switchTo({ name: group, exclusive: true }, from, true), main: false };
  return [
    strip(record),
    record.waiting_for && h("p", moving("Waiting for "), record.waiting_for.join(", "), "."),
    h("p", prose(summary(record).join(" "))),
    lease?.fence && h("p", { class: lease.fence.left > 0 && "wrong" }, fenceWords(group, lease)),
    buttons(...interventions(record), back, lease?.fence?.left > 0 && certify(group, lease.fence)),
  ];
}

export function card(record) {
  const mark = needsPerson(record) || record.state === "undone" || isBroken(record) ? bad : hasEnded(record) ? good : moving;
  return h("section.card", { key: record.id, class: needsPerson(record) ? "urgent" : !hasEnded(record) && "running" },
    h("div.head", h("h2", mark(title(record))), h("p.small.soft", ago(record.steps.at(-1).wall))),
    progress(record),
    h("p.links.small", switchoverLink(record.id, "Timeline to share"), groupLink(record.group)));
}

async function share(text) {
  try {
    if (navigator.share && matchMedia("(pointer: coarse)").matches) return await navigator.share({ text });
    await navigator.clipboard.writeText(text);
    tell("The summary, the timeline and the link are on the clipboard.");
  } catch (error) {
    if (error.name !== "AbortError") tell("The browser did not allow copying. Select the text, or send this page's address.");
  }
}

/** What the checks saw, from the record of a switchover or an outage. */
export function failedChecks({ failed_checks: checks }) {
  return checks && section("What the checks saw", table(["Service", "Plane", "Check", "Result", "Seen by"], checks,
    it => checks.indexOf(it), it => [it.service, it.plane, it.check, it.saw, it.observers.join(", ")]));
}

/** Milliseconds before and after a switchover whose events belong to its timeline. */
const AROUND = 120000;

function incident(record) {
  const range = { from: record.steps[0].wall - AROUND, until: hasEnded(record) && record.steps.at(-1).wall + AROUND, limit: 100 };
  const own = read(query("/v1/events", { ...range, group: record.group }));
  const wide = read(query("/v1/events", { ...range, kind: "health" })).data?.events.filter(event => !event.group) ?? [];
  const steps = record.steps.filter(it => ["detected", "fenced", "leader-changed"].includes(it.step)).map((it, place) => (
    { id: `step-${place}`, at: it.wall, text: STRIP[it.step] ?? "Another controller became the leader" }));
  const during = at => at >= record.steps[0].wall && (!hasEnded(record) || at <= record.steps.at(-1).wall);
  const belongs = ({ at, kind, about }) => (about?.switchover ? about.switchover === record.id
    : during(at) || (isOutage(record) && kind === "health") || (kind === "ask" && record.reasons?.by?.kind === "approved_author"));
  const events = [...steps, ...wide, ...(own.data?.events ?? [])].filter(belongs).sort((one, other) => one.at - other.at);
  const text = () => [
    `${title(record)} (cluster ${live.overview.cluster}, ${record.id})`, summary(record).join(" "),
    events.filter(event => !isEcho(event)).map(event => `${exact(event.at)} UTC  ${eventWords(event)}`).join("\n"),
    `${location.origin}/#/switchover/${record.id}`,
  ].join("\n\n");
  return [
    heading(title(record), ["Switchover ", record.id, " of ", groupLink(record.group), ", ", moment(record.steps[0].wall),
      record.drill && [". It is a part of ", h("a", { href: `#/practice/${record.drill}` }, `drill ${record.drill}`), "."]]),
    h("section.card", { "aria-label": "Summary" }, progress(record),
      h("div.actions", h("button", { type: "button", disabled: !own.data, onclick: () => share(text()) }, "Share this incident"))),
    eventCharts(record.group, record.steps[0].wall, hasEnded(record) && record.steps.at(-1).wall),
    failedChecks(record),
    record.hooks && section("Hooks", table(["Hook", "Result"], record.hooks, it => it.hook, it => [
      it.hook, (it.passed ? good : bad)(it.text || (it.passed ? "passed" : "failed"))])),
    h("div.side-by-side",
      section(isOutage(record) ? "Time since the failure, at most" : "Time since the start",
        table(["Stage", "At", "After"], stages(record), it => it.name, it => [it.name, when(it.wall), againstGoal(it)])),
      section("Timeline", loaded(own, () => timeline(events, true)))),
    h("p.command.small", h("span.soft", "As a report: "), h("code", `biplane report ${record.id} --format md`)),
  ];
}

export function switchoverView(id) {
  const found = read(`/v1/switchovers/${encodeURIComponent(id)}`);
  // Prefer the record from the overview stream, which is newer than the one that was fetched.
  const record = live.overview.switchovers.find(it => it.id === id) ?? found.data;
  return record ? incident(record) : [heading(`Switchover ${id}`), loaded(found)];
}
