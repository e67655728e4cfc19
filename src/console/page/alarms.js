// The open alarms, grouped by their cause. Titles, severities and causes come from the overview's summary.

import { acknowledge, acknowledgeAll } from "./actions.js";
import { buttons } from "./confirm.js";
import { h } from "./dom.js";
import { stop } from "./format.js";
import { live, read } from "./live.js";
import { marked, prose, section, when } from "./parts.js";

/** The most alarms of one cause that show before a person asks for the others. */
const LISTED = 6;

/** A lost site explains the other pages, so it comes first. */
const weight = ({ kind, severity }) => (kind === "site-lost") + (severity === "page");

/** The causes that have alarms, worst first, as `{ title, isCritical, ids, alarms }`. The overview may lack the alarms of some ids. */
function causes() {
  const { alarms, summary } = live.overview;
  const described = alarms.map((alarm, place) => ({ ...alarm, ...summary.alarms[place] }));
  const problems = summary.problems.filter(it => it.alarms.length > 0);
  return [...new Set([...problems.map(it => it.title), ...described.map(it => it.cause)])].map(title => {
    const own = described.filter(it => it.cause === title).sort((one, other) => weight(other) - weight(one));
    const same = problems.filter(it => it.title === title);
    return {
      title, alarms: own, ids: [...new Set([...same.flatMap(it => it.alarms), ...own.map(it => it.id)])],
      isCritical: same.length > 0 ? same[0].severity === "critical" : own[0].severity === "page",
    };
  });
}

function alarmItem(alarm, isAlone) {
  const { id, title, severity, subject, text, at, acknowledged, kind, group } = alarm;
  const hasCard = kind === "ask" && live.overview.asks.some(it => it.ask.group === group);
  return h("details.alarm", { key: id, open: isAlone && !acknowledged },
    h("summary",
      h("span.severity", { class: severity === "page" ? "wrong" : "warn" }, severity),
      h("span", h("b", title),
        h("span.soft", subject && `${subject} · `, when(at), acknowledged && ` · acknowledged by ${acknowledged.by}`))),
    h("div.stack", h("p", hasCard ? `${group} waits for an answer.` : prose(stop(text))), !acknowledged && buttons(acknowledge(alarm))));
}

function causeItem({ title, isCritical, ids, alarms }) {
  const known = ids.length > alarms.length ? read("/v1/alarms", { fixed: true, every: 5000 }).data ?? [] : alarms;
  const all = known.filter(it => ids.includes(it.id));
  const listed = alarms.slice(0, LISTED);
  const folded = alarms.slice(LISTED);
  const more = ids.length - alarms.length;
  return h("li", { key: title },
    h("h3", isCritical ? marked("wrong", "down", title) : marked("warn", "warn", title)),
    listed.map(alarm => alarmItem(alarm, ids.length === 1)),
    folded.length > 0 && h("details", h("summary", `${folded.length} more with this cause`), folded.map(alarm => alarmItem(alarm, false))),
    more > 0 && h("p.soft", listed.length > 0 ? `${more} more: ` : "To list them: ", h("code", "biplane alarms")),
    ids.length > 1 && buttons(acknowledgeAll(title, all)));
}

export function alarmList() {
  const all = causes();
  const more = live.overview.counts.alarms - all.flatMap(it => it.ids).length;
  return all.length > 0 && section("Alarms",
    h("ul.alarms.small", all.map(causeItem)),
    more > 0 && h("p.small.soft", `${more} more with other causes: `, h("code", "biplane alarms")));
}
