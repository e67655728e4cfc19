// The frame around the views: navigation, and whether the page is live.

import { advancedView } from "./advanced.js";
import { auditView } from "./audit.js";
import { clusterView, consoleLink } from "./cluster.js";
import { overlay, showDialog } from "./confirm.js";
import { h, render } from "./dom.js";
import { localClock, seconds } from "./format.js";
import { groupView } from "./group.js";
import { historyView } from "./history.js";
import { icon } from "./icons.js";
import { switchoverView } from "./incident.js";
import { isCurrent, isLive, live, onRedraw, redraw, selectTeam, shownTeam, silence } from "./live.js";
import { logOut, loginView, renew, start } from "./login.js";
import { groupsView, nowView } from "./now.js";
import { outageView } from "./outage.js";
import { bad, good, heading, prose } from "./parts.js";
import { practiceView } from "./practice.js";
import { forgetSettings } from "./settings.js";
import { siteView } from "./site.js";
import { wallView } from "./wall.js";

/** Maps the first segment of the URL fragment to a view and the name of its tab. */
const VIEWS = new Map([
  ["", [nowView, "Now"]],
  ["groups", [groupsView, "Groups"]],
  ["group", [groupView, "Groups"]],
  ["practice", [practiceView, "Drills"]],
  ["history", [historyView, "History"]],
  ["switchover", [switchoverView, "History"]],
  ["outage", [outageView, "History"]],
  ["cluster", [clusterView, "Cluster"]],
  ["site", [siteView, "Cluster"]],
  ["advanced", [advancedView, "Advanced"]],
  ["audit", [auditView, "Advanced"]],
  ["wall", [wallView, "Wall"]],
]);
const TABS = ["", "groups", "practice", "history", "cluster"];
const lost = () => heading("There is no such page", h("a", { href: "#/" }, "Go to the current state"));

function navigation(tab) {
  const link = word => {
    const [, name] = VIEWS.get(word);
    const waiting = word === "" && live.overview.counts.asks;
    return h("li", h("a", { href: `#/${word}`, "aria-current": name === tab && "page", "data-waiting": waiting > 0 && waiting },
      icon(word || "now"), name));
  };
  return h("nav", { "aria-label": "Views" }, h("p.brand", icon("logo"), "Biplane"), h("ul", TABS.map(link)),
    h("ul.secondary", link("advanced")));
}

function teamChoice() {
  const { teams } = live.overview;
  return teams && h("select", { name: "team", "aria-label": "Team", value: shownTeam(), oninput: ({ target }) => selectTeam(target.value) },
    h("option", { value: "" }, "All teams"), teams.map(team => h("option", { value: team }, `Team ${team}`)));
}

function top() {
  const { cluster, members, quorum } = live.overview;
  const voters = members.filter(it => it.kind !== "observer");
  const reached = voters.filter(it => it.role === "leader" || it.role === "follower").length;
  const skip = event => (event.preventDefault(), document.querySelector("h1").focus());
  return h("header.top", h("div",
    h("a.skip", { href: "#/", onclick: skip }, "Skip to the content"),
    h("b.name", cluster || "Biplane"),
    teamChoice(),
    h("p.fresh.small", isLive() ? (quorum ? good("Live") : bad("No quorum")) : bad("Not live"), " ", localClock(live.tick.now),
      h("span.soft", isLive() && `${reached} of ${voters.length} controllers · `, live.who.name))));
}

/** Renders a banner that says why the data is old, and which other controllers to try. */
function outage() {
  const { node, members, warnings, reasons } = live.overview;
  const cause = reasons?.warnings?.[0]?.kind !== "no_quorum" && warnings[0];
  const missing = members.filter(it => it.kind !== "observer" && (it.role === "lost" || it.role === "apart")).map(it => it.name);
  const [title, text] = isLive()
    ? ["No quorum: nothing can be switched from here",
      `Controller ${node} has been cut off for ${seconds(live.tick.cut_off_ms ?? 0)}. ${
      missing.length ? `It cannot reach ${missing.join(", ")}.` : ""} Unless the others have a quorum, all routes stay as they are.`]
    : [`Not live: controller ${node} does not answer`, `The last update came ${seconds(silence())} ago. The page keeps trying. ${
      live.refusal || "The other controllers may still be working."}`];
  return h("section.card.urgent.outage",
    h("h2", { role: "alert" }, bad(title)), h("p", text),
    isLive() && cause && h("p.small", prose(cause)),
    h("p.links", members.filter(it => it.api && it.name !== node).map(it => consoleLink(it, `Open controller ${it.name}`))));
}

function frame(word, name) {
  const [view, tab] = VIEWS.get(word) ?? [lost];
  const { counts, cluster } = live.overview;
  const attention = !isCurrent() ? "Not current" : counts.asks && `(${counts.asks}) Approval needed`;
  document.title = [attention, tab, cluster !== "biplane" && cluster, "Biplane"].filter(Boolean).join(" · ");
  if (view === wallView) return view();
  return h("div.frame",
    top(), navigation(tab),
    h("main.stack.wide", !isCurrent() && outage(), h("div.stack.wide", { key: location.hash, class: !isCurrent() && "old" }, view(name))),
    h("footer.small", h("span.soft", `Logged in as ${live.who.name}, with the role ${live.who.role}`),
      h("a.narrow", { href: "#/advanced" }, "Advanced"),
      !live.who.certificate && h("button", { type: "button", onclick: () => logOut(false) }, "Log out"),
      live.who.sso && h("button", { type: "button", onclick: () => logOut(true) }, "Log out everywhere")));
}

function page() {
  if (live.who === null) {
    forgetSettings();
    document.title = "Log in · Biplane";
    return loginView();
  }
  // Render no view during a logout, because rendering a view sends requests.
  if (live.leaving) return h("main.login", heading("Logging out…"));
  if (!live.overview) return h("main.login", heading("Connecting…", live.refusal));
  const [, word = "", name = ""] = location.hash.split("/");
  // Unlike decodeURIComponent, this does not throw on a broken escape.
  return frame(word, new URLSearchParams(`name=${name}`).get("name").toLowerCase());
}

let navigated = false;

onRedraw(() => {
  render(document.getElementById("page"), page(), overlay());
  showDialog();
  // After navigation, focus the title, so that screen readers and the keyboard start there.
  if (navigated) document.querySelector("h1")?.focus({ preventScroll: true });
  navigated = false;
});

addEventListener("hashchange", () => {
  if (/^#(login|trip)=/.test(location.hash)) return start();
  document.querySelector("dialog")?.close();
  navigated = true;
  scrollTo(0, 0);
  redraw();
});
document.addEventListener("visibilitychange", renew);
setInterval(renew, 600000);
// Clocks run on, and data ages, also when nothing arrives.
setInterval(() => document.hidden || redraw(), 500);
start();
