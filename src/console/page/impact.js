// What an outage or a switchover has cost: the figures at the top of an incident.
//
// A figure is `{ label, value, note, tone }`. One that was not measured says so, because a zero would reassure.

import { lossFigure } from "./database.js";
import { h } from "./dom.js";
import { count, keepUnits, span } from "./format.js";

const FAILED = "Requests failed for users";
const whole = number => number.toLocaleString("en");

function requestFigures({ requests, failed, saved, unknown = [], failing }) {
  const missing = unknown.length > 0 && `the counts of ${unknown.join(", ")} are missing`;
  const counted = `of ${count(requests, "request")}${failing && !failing.is_over ? " so far" : ""}`;
  return [
    missing ? { label: FAILED, value: failed ? `${whole(failed)} or more` : "unknown", note: missing, tone: failed ? "wrong" : "warn" }
      : { label: FAILED, value: whole(failed), note: counted, tone: failed > 0 && "wrong" },
    saved > 0 && { label: "Saved by retries", value: whole(saved), note: "these users saw no error" },
  ];
}

/** The losses in the record of a switchover or an outage. `hasFailed` says whether a plane had failed. */
export function lossFigures(record, hasFailed) {
  const { users, connections_lost: lost } = record;
  return [
    ...(users ? requestFigures(users) : []),
    !users && hasFailed && { label: FAILED, value: "unknown", note: "no count from a gateway" },
    (lost > 0 || (lost === 0 && !hasFailed))
      && { label: "Connections lost", value: whole(lost), note: "at gateways, around the switch", tone: lost > 0 && "wrong" },
    lossFigure(record),
  ];
}

/** A duration, against its goal if it has one. `ms` includes `unseen`, the longest time for which a fault may have gone undetected. */
export function timeFigure(label, { ms, goal, unseen = 0 }) {
  const isLate = goal && ms > goal;
  const note = [
    unseen > 0 && `since the detection, and at most ${span(ms)} since the fault`,
    goal && `${isLate ? "missed the goal of" : "the goal is"} ${span(goal)}`,
  ].filter(Boolean).join("; ");
  return { label, value: span(ms - unseen), note, tone: isLate && "wrong" };
}

export const impact = figures => figures.length > 0 && h("dl.impact", figures.map(({ label, value, note, tone }) => h("div", { key: label },
  h("dt.small.soft", label), h("dd", h("b", { class: tone }, keepUnits(value)), note && h("span.small.soft", keepUnits(note))))));

export const impactText = figures => figures.map(({ label, value, note }) => `${label}: ${value}${note ? ` (${note})` : ""}`).join("\n");
