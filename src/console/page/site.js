// A site: its plane, its processes, and the actions that suit its state.

import { abortEvacuation, drain, evacuate, undrain } from "./actions.js";
import { buttons } from "./confirm.js";
import { databaseRole } from "./database.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { live, read } from "./live.js";
import { groupLink, heading, marked, moving, planeState, prose, section, siteLink, table, usersTag, when } from "./parts.js";
import { brokenLinks, groupsOn, isAllDown, memberState, planeTotal, planesWithTotals, sites } from "./states.js";

/** An evacuation is offered only if there are users to move, and a plane that could take them. */
function planeActions(plane, evacuating) {
  const other = planesWithTotals().find(it => it.name !== plane.name);
  const leave = plane.routed > 0 && !isAllDown(other) && { ...evacuate(plane.name), main: plane.routed_failing > 0 };
  return buttons(evacuating ? abortEvacuation() : leave, plane.drained == null ? drain(plane.name) : undrain(plane.name));
}

function planeFacts(plane) {
  const { name, routed, drained, drained_by: by } = plane;
  const evacuation = read("/v1/evacuations").data?.find(it => !it.ended && it.plane === name);
  return [
    h("dl.pairs",
      h("dt", `Plane ${name}`), h("dd", marked(...planeTotal(plane))),
      h("dt", "Users"), h("dd", routed ? `of ${groupsOn(plane)}` : "none are sent here")),
    drained != null && h("p", marked("warn", "idle", `Excluded as a target${by ? ` by ${by.by}` : ""}`,
      by?.until && [" until ", when(by.until)], drained && `: ${drained}`)),
    evacuation && h("p", moving(`Evacuating: ${count(evacuation.moved?.length ?? 0, "group")} moved so far.`)),
    planeActions(plane, evacuation),
  ];
}

const memberFacts = ({ members, processes }) => members.length + processes.length > 0 && h("dl.pairs",
  members.map(it => [h("dt", `${it.kind === "observer" ? "Observer" : "Controller"} ${it.name}`), h("dd", marked(...memberState(it)))]),
  processes.map(it => [h("dt", `${it.label} ${it.name}`), h("dd", marked(...it.state))]));

export const siteCard = site => h("div.card", { key: site.name, class: site.lost && "urgent" },
  h("div.head", h("h3", siteLink(site.name, `Site ${site.name}`)), site.lost && marked("wrong", "down", "unreachable")),
  memberFacts(site), site.planes.length ? site.planes.map(planeFacts) : h("p.soft", "It has no plane."));

function groupsAt({ name }) {
  const { groups, counts, topology } = live.overview;
  const saw = row => topology.check_errors.find(it => it.group === row.name && it.plane === name)?.saw;
  return section(`Groups on ${name}`,
    table(["Group", "State", "Failed check"], groups, row => row.name, row => [
      groupLink(row.name), [planeState(row.health[name]), " ", usersTag(row, name), databaseRole(row, name)], saw(row),
    ], "The cluster has no groups yet."),
    counts.groups > groups.length && h("p.links", h("a", { href: "#/groups" }, `All ${count(counts.groups, "group")}`)));
}

export function siteView(name) {
  const site = sites().find(it => it.name === name);
  if (!site) return heading(`Site ${name}`, "There is no site with this name.");
  const here = [...site.planes, ...site.members, ...site.processes].map(it => it.name);
  const links = brokenLinks("gateway", "driver", "address", "observer", "controller")
    .filter(it => here.includes(it.to) || here.includes(it.from));
  const alarm = live.overview.alarms.find(it => it.kind === "site-lost" && it.subject === name);
  return [
    heading(site.lost ? marked("wrong", "down", `Site ${name} is unreachable`) : `Site ${name}`, alarm && ["Since ", when(alarm.at), "."]),
    h("div.card", { class: site.lost && "urgent" }, memberFacts(site), site.planes.map(planeFacts)),
    links.length > 0 && section("Broken links", h("ul.list", links.map(it => h("li", h("p", prose(it.text)))))),
    site.planes.map(groupsAt),
  ];
}
