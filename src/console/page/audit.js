// Who did what, when and why.

import { query } from "./api.js";
import { field } from "./confirm.js";
import { h } from "./dom.js";
import { count, moment } from "./format.js";
import { read, redraw } from "./live.js";
import { eventWords, groupLink, heading, loaded, prose, section, switchoverLink, table } from "./parts.js";

const KINDS = {
  "": "All events", people: "Actions with an author", switchover: "Switchovers", route: "Routes", ask: "Approvals", health: "Health",
  alarm: "Alarms", freeze: "Freezes", drain: "Excluded planes", evacuation: "Evacuations", drill: "Drills", shift: "Gradual shifts",
  lease: "Leases", configured: "Configuration", token: "Tokens", login: "Failed logins", member: "Controllers", observer: "Observers",
};

const filter = { by: "", group: "", kind: "", date: "" };
/** The `before` parameter of each page after the first, up to the one that is shown. */
let pages = [];

function events() {
  const { by, group, kind, date } = filter;
  const name = group.trim().toLowerCase();
  if (!/^([a-z0-9]([a-z0-9-]*[a-z0-9])?)?$/.test(name)) return { data: { events: [] } };
  // A date with a time of day and without a zone is parsed as local time.
  const [from, until] = ["00:00", "23:59:59.999"].map(time => Math.max(0, Date.parse(`${date}T${time}`)) || 0);
  return read(query("/v1/events", {
    by: by.trim(), group: name, kind: kind !== "people" && kind, people: kind === "people", from, until,
    before: pages.at(-1), limit: 50,
  }));
}

function list({ events: found, more }) {
  const turn = next => () => {
    pages = next;
    redraw();
  };
  return [
    table(["When", "Who", "Group", "What"], [...found].reverse(), it => it.id, ({ at, about, group, text, reasons }) => [
      moment(at), about?.by ?? h("span.soft", "Biplane"), group && groupLink(group),
      [prose(eventWords({ text, reasons })), about?.switchover && [" ", switchoverLink(about.switchover, "Timeline")]],
    ], "No events match."),
    h("div.actions",
      pages.length > 0 && h("button", { type: "button", onclick: turn(pages.slice(0, -1)) }, "Newer"),
      more && h("button", { type: "button", onclick: turn([...pages, found[0].id]) }, "Older")),
  ];
}

function chain({ count: entries, index, head }) {
  return [
    h("p", `The audit log has ${count(entries, "entry", "entries")}, up to log index ${index}. Note this hash outside the cluster. `,
      "With it, you can later prove that no entry was changed or removed."),
    h("p.command", h("code", head)),
    h("p.command.small", h("span.soft", "Export and verify: "),
      h("code", `biplane audit export audit.jsonl && biplane audit verify audit.jsonl --head ${head}`)),
  ];
}

export function auditView() {
  const input = (name, label, rest) => field({ name, label, value: filter[name], ...rest }, value => {
    filter[name] = value;
    pages = [];
    redraw();
  });
  return [
    heading("Audit", "The newest 2,000 events. The audit log keeps every command: export it for older ones."),
    h("div.filters", { role: "search" },
      input("by", "Who", { type: "search" }), input("group", "Group", { type: "search" }), input("kind", "Kind", { options: KINDS }),
      input("date", "Day", { type: "date", hint: "(local time)" })),
    h("div.stack.panel", loaded(events(), list)),
    section("Hash chain", loaded(read("/v1/audit/head"), chain)),
  ];
}
