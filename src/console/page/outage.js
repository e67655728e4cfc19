// Outages, with or without a switchover, and what the checks saw.

import { query } from "./api.js";
import { eventCharts } from "./chart.js";
import { h } from "./dom.js";
import { moment, span, stop } from "./format.js";
import { live, read } from "./live.js";
import { bad, groupLink, heading, loaded, prose, section, switchoverLink, table, timeline, when } from "./parts.js";
import { againstGoal, failedChecks } from "./switchover.js";
import { impactWords } from "./users.js";

const sinceFault = (outage, { at }) => outage.seen_within_ms + at - outage.detected.at;
const ENDS = { recovered: "the plane recovered", moved: "the group moved", removed: "the group was removed" };

export function outageTable(outages) {
  return table(["When", "Group", "Plane", "Cause", "End", "Lasted at most"], outages, it => it.id, it => [
    h("a", { href: `#/outage/${it.id}` }, moment(it.detected.wall)), groupLink(it.group), it.plane,
    (it.failed_checks?.find(check => check.plane === it.plane))?.saw ?? (it.found_by_gateways ? "requests failed" : "not recorded"),
    it.end ? ENDS[it.end.result] : bad("not over"), it.end && span(sinceFault(it, it.end.when)),
  ], "No outage is recorded.");
}

function incident(outage) {
  const { id, group, plane, detected, located, end, held = [], switchover } = outage;
  const goals = live.overview.goals;
  const stages = [["Detected", detected, goals.detect_ms], ["Located", located, goals.locate_ms],
    ["Recovered", end?.result !== "removed" && end?.when, goals.recover_ms]].filter(([, stamp]) => stamp);
  const events = read(query("/v1/events", { group, from: detected.wall, until: end && end.when.wall + 10000, limit: 100 }));
  return [
    heading(`${group} ${end ? "failed" : "has failed"} on ${plane}`,
      ["Outage ", id, " of ", groupLink(group), ", ", moment(detected.wall)]),
    h("section.card", { "aria-label": "Summary", class: !end && "urgent" },
      outage.users && h("p", h("b", impactWords(outage.users))),
      h("p", end ? `It ended when ${ENDS[end.result]}. ` : "It is not over. ",
        switchover ? ["It led to switchover ", switchoverLink(switchover), "."] : `There ${end ? "was" : "has been"} no switchover.`),
      outage.setback && h("p", prose(`Users tried the other plane: ${stop(outage.setback)}`)),
      held.map(it => h("p", prose(`It was not moved for ${span(it.ms)}: ${stop(it.why)}`)))),
    eventCharts(group, detected.wall, end?.when.wall),
    failedChecks(outage),
    h("div.side-by-side",
      section("Time since the failure, at most", table(["Stage", "At", "After"], stages, ([name]) => name, ([name, stamp, goal]) => [
        name, when(stamp.wall), againstGoal({ ms: sinceFault(outage, stamp), goal })])),
      section("Timeline", loaded(events, data => timeline(data.events, true)))),
    h("p.command.small", h("span.soft", "As a report: "), h("code", `biplane report ${id} --format md`)),
  ];
}

export function outageView(id) {
  const found = read(`/v1/outages/${encodeURIComponent(id)}`);
  return found.data ? incident(found.data) : [heading(`Outage ${id}`), loaded(found)];
}
