// The timeline of an incident.
//
// A milestone is `{ wall, mark, words, details }`: its time, its `[tone, shape]`, a few words, and sentences below them.
// One without a time is still going on.

import { h } from "./dom.js";
import { exact, span, stop } from "./format.js";
import { prose, sign, when } from "./parts.js";

export const MARKS = {
  failed: ["wrong", "down"], doubtful: ["warn", "warn"], done: ["fine", "done"], running: ["moving", "wait"],
  cancelled: ["warn", "idle"], step: ["moving", "dot"], aside: ["soft", "dot"],
};

/** The first milestone of an outage, from its record or that of its switchover. */
export function failure({ failed_checks: checks, seen_within_ms: unseen }, { wall, what, plane }) {
  const check = checks?.find(it => it.plane === plane);
  return {
    wall, mark: MARKS.failed, words: `${what} failed on ${plane}`,
    details: [
      check && `The check of ${check.service} failed with: ${stop(check.saw)}`,
      unseen > 0 && `The failure may have begun ${span(unseen)} earlier.`,
    ],
  };
}

/** When gateways counted the first and the last request that a plane failed. */
export function requestMilestones({ users }) {
  const { first_failure: first, last_failure: last, failing } = users ?? {};
  return [
    first && { wall: first, mark: MARKS.aside, words: "First failed request, to about a second" },
    last > first && (!failing || failing.is_over) && { wall: last, mark: MARKS.aside, words: "Last failed request, to about a second" },
  ];
}

const inOrder = all => all.filter(Boolean).sort((one, other) => (one.wall ?? Infinity) - (other.wall ?? Infinity));

/** Renders milestones in the order of time. The first has its time of day, and the others the time since then. */
export function milestoneList(all) {
  const list = inOrder(all);
  const time = (wall, place) => (place ? h("span", { title: `${when(wall)}` }, `+${span(wall - list[0].wall)}`) : when(wall));
  return h("ol.milestones", list.map(({ wall, mark, words, details = [] }, place) => h("li",
    h("span.at.small.soft", wall ? time(wall, place) : "now"),
    h("span.mark", { class: mark[0] }, sign(mark[1])),
    h("div", h("p", mark === MARKS.aside ? prose(words) : h("b", words)),
      details.filter(Boolean).map(text => h("p.small.soft", prose(text)))))));
}

export const milestoneText = all => inOrder(all).map(({ wall, words, details = [] }) => (
  [wall ? `${exact(wall)} UTC ` : "Now:", stop(words), ...details].filter(Boolean).join(" "))).join("\n");
