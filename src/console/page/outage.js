// Outages, with or without a switchover.

import { query } from "./api.js";
import { h } from "./dom.js";
import { moment, seconds, span, stop } from "./format.js";
import { lossFigures, timeFigure } from "./impact.js";
import { incidentPage } from "./incident.js";
import { isCurrent, live, now, read } from "./live.js";
import { MARKS, failure } from "./milestones.js";
import { bad, groupLink, heading, loaded, switchoverLink, table } from "./parts.js";

const sinceFault = (outage, { at }) => outage.seen_within_ms + at - outage.detected.at;
const ENDS = { recovered: "the plane recovered", moved: "the group moved", removed: "the group was removed" };

export function outageTable(outages) {
  return table(["When", "Group", "Plane", "Cause", "End", "Lasted at most"], outages, it => it.id, it => [
    h("a", { href: `#/outage/${it.id}` }, moment(it.detected.wall)), groupLink(it.group), it.plane,
    (it.failed_checks?.find(check => check.plane === it.plane))?.saw ?? (it.found_by_gateways ? "requests failed" : "not recorded"),
    it.end ? ENDS[it.end.result] : bad("not over"), it.end && span(sinceFault(it, it.end.when)),
  ], "No outage is recorded.");
}

function stages(outage) {
  const { detected, located, end } = outage;
  const { goals } = live.overview;
  return [
    ["Detected", detected, goals.detect_ms], ["Located", located, goals.locate_ms],
    ["Recovered", end?.result !== "removed" && end?.when, goals.recover_ms],
  ].filter(([, stamp]) => stamp).map(([name, stamp, goal]) => ({ name, wall: stamp.wall, ms: sinceFault(outage, stamp), goal }));
}

function incident(outage) {
  const { group, plane, detected, end, held = [], setback, switchover } = outage;
  const { data, error } = read(query("/v1/events", { group, from: detected.wall, until: end && end.when.wall + 10000, limit: 100 }));
  // Whether a move has served users is the result of the switchover, not of the outage.
  const mark = !end ? MARKS.failed : end.result === "recovered" ? MARKS.done : MARKS.step;
  const unseen = outage.found_by_gateways ? 0 : outage.seen_within_ms;
  const lasted = end ? timeFigure("Lasted", { ms: sinceFault(outage, end.when), unseen, goal: live.overview.goals.recover_ms })
    : isCurrent() && { label: "Lasted so far", value: seconds(now() - detected.wall), note: "since it was detected", tone: "wrong" };
  const details = [
    ...held.map(it => `It was not moved for ${span(it.ms)}: ${stop(it.why)}`), setback && `Users tried the other plane: ${stop(setback)}`,
  ];
  return incidentPage(outage, {
    kind: "Outage", title: `${group} ${end ? "failed" : "has failed"} on ${plane}`, mark: !end && mark,
    began: detected.wall, ended: end?.when.wall,
    related: switchover ? ["It led to switchover ", switchoverLink(switchover), "."] : `There ${end ? "was" : "has been"} no switchover.`,
    figures: [...lossFigures(outage, true), lasted].filter(Boolean),
    milestones: [
      failure(outage, { wall: detected.wall, what: group, plane }),
      { wall: end?.when.wall, mark, words: end ? `It ended when ${ENDS[end.result]}` : "It is not over", details },
    ],
    stages: stages(outage), events: { data: data?.events, error },
  });
}

export function outageView(id) {
  const found = read(`/v1/outages/${encodeURIComponent(id)}`);
  return found.data ? incident(found.data) : [heading(`Outage ${id}`), loaded(found)];
}
