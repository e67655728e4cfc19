// What the groups depend on, and the drills of a whole plane.

import { abortSiteDrill } from "./actions.js";
import { buttons } from "./confirm.js";
import { h } from "./dom.js";
import { moment, stop } from "./format.js";
import { read } from "./live.js";
import { bad, good, groupLink, loaded, moving, prose, section, table } from "./parts.js";

const VERBS = {
  calls: "calls", follows: "follows", gate: "needs the plane of", after: "moves after", shared: "shares", observed: "connects to",
};
/** The table shows at most this many edges, those that a site's loss would break first. */
const EDGES_SHOWN = 200;

export const siteDrills = () => read("/v1/site-drills", { every: 2000 });

const title = ({ kind, plane }) => `${kind === "site" ? "Site" : "Isolation"} drill of ${plane}`;
const testedPages = ({ pages = {} }) => Object.entries(pages).flatMap(([group, all]) =>
  Object.keys(all).filter(path => all[path].result === "works").map(path => `${path} (${group})`));
/** The text of a record lists at most this many pages. */
const PAGES_SHOWN = 20;

function sentences(drill) {
  const { findings = [], why, verdict, ended, groups, extent, not_tested: gaps } = drill;
  const pages = verdict === "succeeded" ? testedPages(drill) : [];
  const more = pages.length > PAGES_SHOWN ? ` and ${pages.length - PAGES_SHOWN} more` : "";
  const scope = [
    groups && `Groups: ${groups.join(", ")}`, extent && `Cut off: ${extent.networks.join(", ")}`,
    pages.length > 0 && `Pages tested: ${pages.slice(0, PAGES_SHOWN).join(", ")}${more}`, gaps && `Not tested: ${gaps.join("; ")}`,
  ];
  const found = findings.length > 0 ? findings.slice(0, 10).map(it => it.text) : [why];
  return [...found, ...(ended && verdict !== "refused" ? scope : [])].filter(Boolean);
}

function result(drill) {
  if (!drill.ended) return moving("running");
  if (drill.verdict !== "succeeded") return bad(drill.verdict);
  return drill.kind === "isolation" && testedPages(drill).length === 0 ? h("b.warn", "not verified") : good("succeeded");
}

export function siteDrillCard(drill) {
  const { id, kind, plane, home, state, by, cut, ended } = drill;
  const now = kind === "isolation" ? `All users stay on ${home}.` : {
    moving: `The groups move to ${plane}.`, returning: `The groups return to ${home}.`,
  }[state] ?? `All users are on ${plane}.`;
  return h("section.card", { key: id, class: !ended && "running" },
    h("div.head", h("h2", ended ? [`${title(drill)}: `, result(drill)] : moving(title(drill))), h("p.small.soft", `${id}, by ${by}`)),
    !ended && h("p", now, cut && ` The hosts of ${plane} are cut off from ${home}.`),
    sentences(drill).map(it => h("p", prose(stop(it)))),
    !ended && buttons(abortSiteDrill(drill)));
}

export function siteDrillResults(drills) {
  return section("Drills of a whole plane",
    table(["When", "What", "Result", "Details"], drills.slice(0, 10), it => it.id, it => [
      moment(it.began.wall), `${title(it)}, by ${it.by}`, result(it), sentences(it).map(text => h("p", prose(stop(text)))),
    ], "No plane has been tested as a whole."),
    h("p.small.soft", prose("`biplane drill isolate` tests the standby alone, and `biplane drill site` with all users.")));
}

const edgeCells = ({ from, kind, to, caller, callee, detail, lost_with: site, pages }) => [
  caller ? groupLink(caller) : from, VERBS[kind] ?? kind, [callee ? groupLink(callee) : to, detail && h("span.soft", ` (${detail})`)],
  site ? bad(`lost with ${site}${pages ? `: breaks ${pages.join(", ")}` : ""}`) : h("span.soft", callee ? "has a failover" : "not known"),
];

export function dependenciesSection() {
  return section("Dependencies", loaded(read("/v1/dependencies", { every: 5000 }), ({ edges, agents }) => {
    const shown = [...edges.filter(it => it.lost_with), ...edges.filter(it => !it.lost_with)].slice(0, EDGES_SHOWN);
    const watching = Object.entries(agents).filter(([, it]) => it.watches && !it.fault).map(([name, it]) => `${name} (${it.plane})`);
    const key = ({ from, kind, to, detail, lost_with: site }) => [from, kind, to, detail, site].join(" ");
    return [
      table(["Who", "How", "What", "If a site is lost"], shown, key, edgeCells, "No dependency is known."),
      edges.length > shown.length && h("p.small.soft", prose(`\`biplane dependencies\` lists all ${edges.length}.`)),
      h("p.small.soft", watching.length > 0 ? `Connections are watched by ${watching.join(", ")}.` : "No agent watches connections."),
    ];
  }));
}
