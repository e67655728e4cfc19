// Readiness of a group, and the verification of the paths after a switchover.

import { h } from "./dom.js";
import { stop } from "./format.js";
import { read } from "./live.js";
import { bad, good, loaded, marked, prose, section } from "./parts.js";

const RESULTS = {
  no: () => bad("no"),
  unproven: () => marked("warn", "unknown", "unproven"),
  note: () => marked("soft", "idle", "note"),
  ok: () => good("ok"),
};

/** Renders the readiness of one group, with every check. */
export function readinessSection(name) {
  return section("Could it fail over now?", loaded(read(`/v1/readiness/${name}`, { every: 3000 }), ({ ready, standby, checks }) => {
    return [
      h("p", h("b", ready ? good(`Yes, it is ready to fail over to ${standby}.`) : bad(`No, it could not fail over to ${standby}.`))),
      h("dl.pairs.readiness", checks.map(({ result, text, next }) => [
        h("dt", (RESULTS[result] ?? RESULTS.note)()),
        h("dd", prose(stop(text)), next && h("span.small.soft.sample", "Next: ", prose(stop(next)))),
      ])),
    ];
  }));
}

export const isBroken = ({ verification }) => verification?.result === "broken";
export const isUnverified = ({ verification }) => verification?.result === "unverified";

/**
 * Describes whether users reached the new plane after a completed switchover. `within` is the time
 * that the switchover took, as text.
 */
export function arrival({ to, verification: found }, within) {
  if (!found) return [`The route pointed there within ${within}. This record has no evidence about users.`];
  const { result, proven, users_served: served, broken = [], unproven = [] } = found;
  return [
    result === "verified" && `Every path to ${to} was verified within ${within}${served ? ", and gateways counted users there" : ""}.`,
    result === "unverified" && `${proven ? `The paths that could be checked led to ${to}` : "The route changed"} within ${within}.`,
    broken.length > 0 && `Not all users were served on ${to}: ${broken.join("; ")}.`,
    unproven.length > 0 && `Not verified: ${unproven.join("; ")}.`,
  ];
}
