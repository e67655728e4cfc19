// One switchover: its result, impact and milestones, and its card. `incident.js` has its page.

import { certify, interventions, switchTo } from "./actions.js";
import { buttons } from "./confirm.js";
import { lossWords } from "./database.js";
import { h } from "./dom.js";
import { count, seconds, span, stop } from "./format.js";
import { impact, lossFigures, timeFigure } from "./impact.js";
import { isCurrent, live, now, read } from "./live.js";
import { MARKS, failure, milestoneList } from "./milestones.js";
import { ago, bad, good, groupLink, marked, switchoverLink } from "./parts.js";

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

const isBroken = record => record.verification?.result === "broken";
const isUnverified = record => record.verification?.result === "unverified" || Boolean(step(record, "accepted"));
/** The record of an older version has no verification, so it may be neither verified nor unverified. */
const isVerified = record => record.verification?.result === "verified" && !isUnverified(record);

/** How a switchover has ended, or its state while it runs, as `{ mark, word }`. Only evidence earns a green tick. */
export function result(record) {
  const { state } = record;
  if (state === "paused") return { mark: MARKS.doubtful, word: state };
  if (needsPerson(record) || (state === "done" && isBroken(record))) return { mark: MARKS.failed, word: "needs attention" };
  if (!hasEnded(record)) return { mark: MARKS.running, word: state };
  if (state !== "done") return { mark: MARKS.cancelled, word: "cancelled" };
  if (isUnverified(record)) return { mark: MARKS.doubtful, word: "not verified" };
  return { mark: isVerified(record) ? MARKS.done : MARKS.step, word: "done" };
}

export function title(record) {
  const { group, from, to, state } = record;
  if (state === "fencing" && needsPerson(record)) return `${group} cannot start on ${to} yet, and needs an operator`;
  if (state === "done" && isBroken(record)) return `${group} was switched to ${to}, but not all users were served`;
  if (state === "done") {
    return `${group} ${isOutage(record) ? "failed over" : "switched"} from ${from} to ${to}${isUnverified(record) ? ", not verified" : ""}`;
  }
  if (hasEnded(record)) return `The move of ${group} to ${to} was cancelled`;
  if (state === "undoing") return `${group} is going back to ${from}`;
  if (needsPerson(record)) return `The move of ${group} to ${to} ${state === "paused" ? "is paused" : "needs attention"}`;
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
    ["Recovered", serves && doneStep(record), goals.recover_ms, !isVerified(record)],
  ].filter(([, at]) => at).map(([name, at, goal, isDoubtful]) => (
    { name, wall: at.wall, ms: before + at.at - first.at, unseen: before, goal: outage && goal, isDoubtful }));
}

export function againstGoal({ ms, goal, isDoubtful }) {
  if (!goal) return span(ms);
  const bound = `at most ${span(ms)}`;
  if (isDoubtful && ms <= goal) return `${bound}, goal ${span(goal)}`;
  return ms <= goal ? good(`${bound}, goal ${span(goal)}`) : bad(`${bound}, missed the goal of ${span(goal)}`);
}

/** The figures of a switchover's impact. */
export function figures(record) {
  const stage = name => stages(record).find(it => it.name === name);
  const [outage, recovered, switched] = [isOutage(record), isVerified(record) && stage("Recovered"), stage("Switched")];
  return [
    ...lossFigures(record, outage),
    recovered ? timeFigure(outage ? "Recovered within" : "Verified within", recovered)
      : record.state === "done" && switched && timeFigure("Route changed within", switched),
  ].filter(Boolean);
}

const WAITS = {
  prechecking: "Checking the target", preparing: "Running the hook", fencing: "Stopping the old plane",
  activating: "Starting the new plane", routing: "Changing the route", verifying: "Verifying", undoing: "Rolling back",
};

function decision({ group, from, to, by, cause, kind, drill, evacuation }) {
  if (drill) return `Drill ${drill} started the move. Nothing had failed`;
  if (kind === "automatic") return `Biplane decided by quorum to move ${group} to ${to}`;
  if (kind === "approved") return `${by} approved the failover to ${to}`;
  if (evacuation) return `The evacuation of ${from}, by ${by}, started the move`;
  return `A ${kind} switchover to ${to} was started by ${by}${cause ? ` (${cause})` : ""}`;
}

/** Whether users reached the new plane, for a switchover that is done. */
function arrival(record) {
  const { to, verification, converging } = record;
  const { proven, users_served: served, broken = [], unproven = [] } = verification ?? {};
  if (isBroken(record)) {
    return { words: `Not all users were served on ${to}`, details: [...broken, ...unproven.map(it => `Not verified: ${it}`)].map(stop) };
  }
  if (isVerified(record)) {
    return { words: `Verified on ${to}`, details: [served && `Gateways counted users on ${to}.`, ...unproven.map(stop)] };
  }
  return {
    words: isUnverified(record) ? "Not verified" : "Done",
    details: [
      proven > 0 && `The paths that could be checked led to ${to}.`, ...unproven.map(it => `Why: ${stop(it)}`),
      !verification && "This record has no evidence about users.",
      !verification && converging.length > 0 && `These had not confirmed the new route yet: ${converging.join(", ")}.`,
    ],
  };
}

/** The last milestone: how the switchover has ended, or what it does now. */
function latest(record) {
  const { state, outcome, steps, stuck_in: stuckIn, waiting_for: awaited } = record;
  const [{ wall }, { mark }, why] = [doneStep(record) || steps.at(-1), result(record), outcome && stop(outcome)];
  if (state === "done") return { wall, mark, ...arrival(record) };
  if (hasEnded(record)) return { wall, mark, words: "Cancelled", details: [why] };
  const waking = state === "prechecking" && steps.findLast(it => it.step !== "leader-changed").step === "waking";
  const doing = waking ? "Waking the target" : WAITS[stuckIn ?? state] ?? "Waiting";
  const since = isCurrent() ? `, ${stuckIn ? "stuck " : ""}for ${seconds(now() - wall)}` : "";
  return { mark, words: doing + since, details: [awaited && `Waiting for ${awaited.join(", ")}.`, why] };
}

export function milestones(record) {
  const { group, from, to, steps, advice, delayed, skipped } = record;
  const failed = Object.values(record.ballots).flatMap(services => Object.keys(services)
    .filter(service => ["down", "degraded"].includes(services[service][from])));
  const words = {
    awake: `${to} is awake`, fenced: `${group} stopped on ${from}`, routed: `The route changed to ${to}`, paused: "Paused",
    resumed: "Resumed", "leader-changed": "Another controller became the leader",
  };
  const last = latest(record);
  return [
    isOutage(record) && failure(record, { wall: steps[0].wall, what: [...new Set(failed)].join(", ") || group, plane: from }),
    {
      wall: (step(record, "decided") ?? steps[0]).wall, mark: MARKS.step, words: decision(record),
      details: [
        delayed && `It was delayed for ${span(delayed.ms)}: ${stop(delayed.why)}`, advice && `Advice at that time: ${stop(advice.text)}`,
      ],
    },
    ...steps.filter(it => words[it.step]).map(it => ({ wall: it.wall, mark: MARKS.step, words: words[it.step] })),
    { ...last, details: [...last.details, skipped.length > 0 && `Skipped: ${skipped.join("; ")}.`, lossWords(record)] },
  ];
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

/** The buttons that steer a switchover, and the hosts that it waits for. */
export function controls(record) {
  const { group, from, state, stuck_in: stuckIn } = record;
  const lease = state === "fencing" && read(`/v1/groups/${group}`, { every: 2000 }).data?.lease;
  // The new plane may have accepted writes, so going back takes a separate forced switchover.
  const back = stuckIn === "activating" && { ...switchTo({ name: group, exclusive: true }, from, true), main: false };
  return [
    lease?.fence && h("p", { class: lease.fence.left > 0 && "wrong" }, fenceWords(group, lease)),
    buttons(...interventions(record), back, lease?.fence?.left > 0 && certify(group, lease.fence)),
  ];
}

export function card(record) {
  return h("section.card", { key: record.id, class: needsPerson(record) ? "urgent" : !hasEnded(record) && "running" },
    h("div.head", h("h2", marked(...result(record).mark, title(record))), h("p.small.soft", ago(record.steps.at(-1).wall))),
    impact(figures(record)), milestoneList(milestones(record)), controls(record),
    h("p.links.small", switchoverLink(record.id, "Timeline to share"), groupLink(record.group)));
}
