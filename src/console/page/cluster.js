// The cluster itself: sites, controllers, gateways and certificates. `settings.js` adds the configuration and the tokens.

import { freeze, removeGateway, thaw } from "./actions.js";
import { buttons } from "./confirm.js";
import { h } from "./dom.js";
import { count, localDay, span } from "./format.js";
import { live, now, read } from "./live.js";
import { bad, good, heading, loaded, marked, moving, prose, section, siteLink, table } from "./parts.js";
import { configuration, tokens } from "./settings.js";
import { siteCard } from "./site.js";
import { followWithPass, isPerson, sso } from "./sso.js";
import { brokenLinks, memberState, pathWords, sites } from "./states.js";

/** A link to the current view on another controller. */
export function consoleLink({ name, api }, words) {
  const origin = sso.consoles.get(name) ?? `https://${api}`;
  return h("a", { href: `${origin}/${location.hash}`, onclick: event => followWithPass(event, name) }, words ?? new URL(origin).host);
}

function controllers() {
  const measured = read("/v1/members", { every: 10000 }).data ?? [];
  return section("Controllers and observers",
    table(["Name", "Site", "Role", "Console", "Clock", "Log"], live.overview.members, it => it.id, member => {
      const { clock_ms: ahead, lag } = (member.role !== "lost" && measured.find(it => it.id === member.id)) || {};
      return [
        member.name, siteLink(member.site), marked(...memberState(member)),
        member.name === live.overview.node ? "this page" : member.api && consoleLink(member),
        ahead != null && (ahead ? `${span(Math.abs(ahead))} ${ahead > 0 ? "ahead" : "behind"}` : "in step"),
        lag != null && (lag ? `${count(lag, "entry", "entries")} behind` : "up to date"),
      ];
    }));
}

function following({ silent, behind }) {
  return silent ? bad("silent") : behind ? moving(`behind for ${count(behind, "group")}`) : good("in sync");
}

function gateways() {
  const { gateways: rows, counts } = live.overview;
  const broken = ({ name }) => brokenLinks("gateway", "driver").filter(it => it.from === name).map(it => h("p", bad(pathWords(it))));
  return section("Gateways",
    table(["Name", "State"], rows, it => it.name,
      it => [it.name, [following(it), broken(it), it.silent && buttons(removeGateway(it.name))]], "No gateway has reported."),
    counts.gateways > rows.length && h("p.soft", `${counts.gateways - rows.length} more: `, h("code", "biplane status --all")));
}

/** A certificate or token is highlighted if it expires within this many milliseconds. */
const SOON = 30 * 86400000;

export function expiry(at) {
  if (at == null) return h("span.soft", "not known");
  if (at <= now()) return bad(`expired on ${localDay(at)}`);
  return at - now() < SOON ? bad(`${localDay(at)}, in ${span(at - now())}`) : localDay(at);
}

const credential = name => (isPerson(name) ? "single sign-on" : "token");

function certificates({ parties }) {
  const rows = [...parties].sort((one, other) => (one.expires ?? 9e15) - (other.expires ?? 9e15)).slice(0, 50);
  const short = prints => h("code", [prints].flat().map(it => it.slice(0, 12)).join(", "));
  return [
    table(["Name", "Kind", "Logs in with", "Expires", "Trusts CA"], rows, it => `${it.kind}/${it.name}`, it => [
      it.name, it.kind, [it.signer ? ["certificate of CA ", short(it.signer)] : it.age_ms == null ? "not heard" : credential(it.name),
        it.fault && h("p", bad(prose(it.fault)))], expiry(it.expires), it.trusts && short(it.trusts),
    ]),
    h("p.small.soft", `As controller ${live.overview.node} knows them, the first to expire on top. For all controllers: `,
      h("code", "biplane certificate list")),
  ];
}

export function clusterView() {
  const { cluster, members, config_version: version } = live.overview;
  const voters = members.filter(it => it.kind !== "observer");
  return [
    heading(`Cluster ${cluster}`, `${count(voters.length, "controller")}, configuration ${version}.`),
    h("section.stack", h("h2", "Sites"), h("div.cards", sites().map(siteCard)),
      buttons(live.overview.counts.frozen < live.overview.counts.groups && freeze(), live.overview.counts.frozen > 0 && thaw())),
    controllers(), gateways(),
    section("Certificates", loaded(read("/v1/certificates", { every: 30000, fixed: true }), certificates)),
    configuration(), tokens(expiry),
  ];
}
