// Whether a group is ready to fail over.

import { h } from "./dom.js";
import { count, stop } from "./format.js";
import { read } from "./live.js";
import { bad, good, loaded, marked, prose, section } from "./parts.js";

const RESULTS = {
  no: () => bad("no"),
  unproven: () => marked("warn", "unknown", "not verified"),
  note: () => marked("soft", "idle", "note"),
  ok: () => good("ok"),
};

const checkList = checks => checks.length > 0 && h("dl.pairs.readiness", checks.map(({ result, text, next }, place) => [
  h("dt", (RESULTS[result] ?? RESULTS.note)()),
  h("dd", prose(stop(text)), next && next !== checks[place + 1]?.next && h("p.small.soft", "Next: ", prose(stop(next)))),
]));

function answer({ ready, standby, checks }) {
  if (!ready) return bad(`No, it is not ready to fail over to ${standby}.`);
  return checks.some(it => it.result === "unproven")
    ? marked("warn", "unknown", `It is ready to fail over to ${standby}, but not everything is verified.`)
    : good(`Yes, it is ready to fail over to ${standby}.`);
}

/** Renders the readiness of one group. The checks that need no action are folded. */
export function readinessSection(name) {
  return section("Could it fail over now?", loaded(read(`/v1/readiness/${name}`, { every: 3000 }), readiness => {
    const having = result => readiness.checks.filter(it => it.result === result);
    const open = [...having("no"), ...having("unproven")];
    const rest = readiness.checks.filter(it => !open.includes(it));
    const notes = rest.length - having("ok").length;
    return [
      h("p", answer(readiness)), checkList(open),
      rest.length > 0 && h("details",
        h("summary.small.soft", `${count(having("ok").length, "check")} passed`, notes > 0 && `, ${count(notes, "note")}`),
        checkList(rest)),
    ];
  }));
}
