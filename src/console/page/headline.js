// The state of the cluster in words. The controller judges it, so that the command line says the same.

import { count } from "./format.js";
import { isCurrent, live } from "./live.js";
import { condition } from "./parts.js";
import { groupsOn, planesWithTotals } from "./states.js";
import { needsPerson } from "./switchover.js";
import { allRates, rateWords } from "./users.js";

export function question({ ask, group }) {
  if (ask.certifies) return `Has ${group.name} stopped on every host of ${ask.certifies.plane}?`;
  if (ask.proposed_by) return `${ask.proposed_by} wants to switch ${group.name} to ${ask.to}. Approve?`;
  if (ask.steps) return `${group.name} is worse on ${group.plane} than usual. Try ${ask.to}?`;
  const target = group.health[ask.to].verdict;
  if (group.unhealthy && target !== "up") return `${condition(group)}, and ${target === "down" ? "down" : "not healthy"} on ${ask.to} too`;
  if (group.drill && !group.unhealthy) return `Drill: ${group.plane} counts as down for ${group.name}. Fail over to ${ask.to}?`;
  return group.unhealthy ? `${condition(group)}. Fail over to ${ask.to}?` : `Fail over ${group.name} to ${ask.to}?`;
}

/** The state of the cluster as `[tone, shape, sentence]`. */
export function headline() {
  const { counts, summary: { severity, headline: sentence, problems } } = live.overview;
  if (severity === "critical") return ["wrong", "down", sentence];
  if (problems[0]?.kind === "moving") return ["moving", "wait", sentence];
  if (severity === "warning") return ["warn", "warn", sentence];
  return counts.groups === 0 ? ["soft", "idle", sentence] : ["fine", "up", sentence];
}

/** The next step in an emergency for which the page has no button. */
export function nextStep() {
  const { counts, summary } = live.overview;
  const next = summary.problems.find(it => it.severity === "critical" && it.kind !== "stuck")?.next;
  return next && !counts.asks ? `${next[0].toUpperCase()}${next.slice(1)}.` : undefined;
}

/** Where the routes last sent users, for a page that is not current. */
export function whereabouts() {
  const used = planesWithTotals().filter(it => it.routed > 0);
  if (used.length < 2) return used[0] && `All users were sent to ${used[0].name}.`;
  return `Users of ${groupsOn(used[0])} were sent to ${used[0].name}, and those of ${groupsOn(used[1])} to ${used[1].name}.`;
}

/** The totals, as short phrases. `isSaid` leaves out the healthy groups, for a headline that counts them. */
export function totals(isSaid) {
  const { groups, unhealthy, without_standby: exposed, not_ready: notReady, unusual: slow, frozen, alarms } = live.overview.counts;
  const waiting = live.overview.switchovers.filter(needsPerson).length;
  const rates = isCurrent() && allRates(live.overview.users);
  return [
    rates && rateWords(rates),
    !isSaid && `${(groups - unhealthy).toLocaleString("en")} of ${count(groups, "group")} healthy`,
    waiting && `${count(waiting, "switchover")} waiting for an operator`,
    exposed && `${exposed.toLocaleString("en")} without a standby`,
    notReady && `${notReady.toLocaleString("en")} not ready to fail over`,
    slow && `${slow.toLocaleString("en")} worse than usual`,
    frozen && `${frozen.toLocaleString("en")} frozen`,
    alarms && count(alarms, "open alarm"),
  ].filter(Boolean);
}
