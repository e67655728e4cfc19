// The comparison of the planes: which one does worse than usual, the likely culprit, and whether to switch.

import { switchTo } from "./actions.js";
import { buttons } from "./confirm.js";
import { h } from "./dom.js";
import { stop } from "./format.js";
import { folded, marked, prose, table, when } from "./parts.js";

/** "shop is worse than usual on east", for a row of the overview that has a comparison. */
export const unusual = ({ name, comparison: { plane } }) => `${name} is worse than usual on ${plane ?? "both planes"}`;

/** Renders the advice on whether to switch, and any warning about the target's capacity. */
export const advised = ({ advice, capacity_warning: warning }) => [
  advice && h("p", h("b", "Advice: "), stop(advice.text)),
  warning && h("p.notice", h("b", "Capacity: "), prose(stop(warning))),
];

function finding(compared) {
  const { finding: text, since, culprits = [] } = compared;
  return [
    text && h("p", marked("wrong", "warn", "Unusual"), " since ", when(since), `: ${text}.`),
    culprits.length > 0 && h("p", `Likely culprit${culprits.length > 1 ? "s" : ""}: `, h("b", culprits.join(", then ")), "."),
  ];
}

/** Renders a group's comparison as a card for the Now view. */
export const findingCard = row => h("section.card", { key: `compare/${row.name}` },
  h("h2", unusual(row)), finding(row.comparison), advised(row.comparison),
  row.comparison.advice?.helps && !row.switchover && !row.shift && buttons(switchTo(row)),
  h("p.links.small", h("a", { href: `#/group/${row.name}` }, `Charts and measurements of ${row.name}`)));

function cell(seen) {
  if (!seen) return h("span.soft", "no data");
  const { latency_us: us, requests, failures } = seen;
  return [us != null && `${(us / 1000).toFixed(us < 10000 ? 1 : 0)} ms`, failures > 0 && `${failures} of ${requests} failed`]
    .filter(Boolean).join(", ");
}

const CALM = { learning: "Biplane is still learning how the planes usually differ.", usual: "The planes differ no more than usual." };

/** Renders the full comparison for the view of a group. `ask` is its approval request, whose card has the advice already. */
export function comparisonSection(compared, planeNames, ask) {
  const { result, advice, services, capacity, mirror, remarks = [], problems = [] } = compared;
  return folded("Comparison of the planes", Boolean(!CALM[result] || mirror?.failing || problems.length),
    CALM[result] ? h("p", CALM[result]) : finding(compared), !ask?.advice && advised({ advice }),
    mirror && h(mirror.failing ? "p.notice" : "p", stop(mirror.text)),
    capacity && !ask?.capacity_warning && h(capacity.enough ? "p" : "p.notice", prose(stop(capacity.text))),
    remarks.map(text => h("p.soft", stop(text))),
    problems.map(text => h("p.notice", prose(stop(text)))),
    table(["Service", "Measured by", ...planeNames], services.slice(0, 50), it => `${it.service}/${it.source}`,
      it => [it.service, it.source, ...planeNames.map(plane => cell(it.planes[plane]))], "No measurements yet."));
}
