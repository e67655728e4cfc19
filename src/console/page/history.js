// Switchovers and outages, against the recovery goals.

import { query } from "./api.js";
import { field } from "./confirm.js";
import { h } from "./dom.js";
import { moment, span } from "./format.js";
import { live, read, redraw, shownTeam } from "./live.js";
import { outageTable } from "./outage.js";
import { bad, good, groupLink, heading, loaded, marked, section, switchoverLink, table } from "./parts.js";
import { againstGoal, isOutage, result, stages } from "./switchover.js";

function ending(record) {
  const { mark, word } = result(record);
  return marked(...mark, word);
}

function recovery(record) {
  const recovered = stages(record).find(it => it.name === "Recovered");
  return recovered && againstGoal(recovered);
}

function kind(record) {
  if (record.drill) return "drill";
  if (record.kind === "automatic") return "automatic failover";
  return `${isOutage(record) ? "failover" : record.kind}, by ${record.by}`;
}

export function switchoverTable(records) {
  return table(["When", "Group", "Move", "Kind", "Result", "Recovery time", "Lost connections"], records, it => it.id, it => [
    switchoverLink(it.id, moment(it.steps[0].wall)), groupLink(it.group), `${it.from} to ${it.to}`, kind(it), ending(it), recovery(it),
    it.users?.unknown && !it.connections_lost ? "unknown" : it.connections_lost ?? "not counted",
  ], "No switchovers yet.");
}

function months(all) {
  const share = (met, outages) => (met === outages ? good : bad)(`${met} of ${outages}`);
  const columns = ["Month", "Outages", "Detected in time", "Located in time", "Recovered in time", "Longest",
    "Outage time", "Without failover"];
  return table(columns, Object.entries(all).reverse(), ([month]) => month, ([month, it]) => [
    month, it.outages, ...[it.detected_in_time, it.located_in_time, it.recovered_in_time].map(met => share(met, it.outages)),
    span(it.longest_ms), ...[it.with_failover_ms, it.without_failover_ms].map(ms => (ms === undefined ? "not counted" : span(ms))),
  ], "No outages yet.");
}

const filter = { search: "", limit: 50 };

export function historyView() {
  const { detect_ms: detect, locate_ms: locate, recover_ms: recover } = live.overview.goals;
  const change = values => {
    Object.assign(filter, values);
    redraw();
  };
  const list = (title, path, draw) => section(title, loaded(read(query(path, { ...filter, team: shownTeam() })), records => [
    records.length === 0 && filter.search ? h("p.soft", "None of a group with such a name.") : draw(records),
    records.length === filter.limit && h("div.actions",
      h("button", { type: "button", onclick: () => change({ limit: filter.limit * 2 }) }, "Show older ones")),
  ]));
  return [
    heading("History",
      `Goals: detect a failure within ${span(detect)}, locate it within ${span(locate)}, recover within ${span(recover)}.`),
    h("div.filters", { role: "search" },
      field({ name: "search", label: "Find a group", hint: "(any part of its name)", type: "search", value: filter.search },
        search => change({ search: search.trim(), limit: 50 }))),
    list("Outages", "/v1/outages", outageTable),
    list("Switchovers", "/v1/switchovers", switchoverTable),
    section("Outages of all groups, by month", loaded(read("/v1/months"), months)),
  ];
}
