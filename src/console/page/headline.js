// The state of the cluster in words: one sentence for what matters most, and one line for the rest.

import { count } from "./format.js";
import { isCurrent, live, shownTeam } from "./live.js";
import { condition } from "./parts.js";
import { isBroken } from "./ready.js";
import { brokenPaths, groupsOn, isAllDown, pathWords, pathsInUse, planesWithTotals, sites } from "./states.js";
import { hasEnded, isOutage, needsPerson } from "./switchover.js";
import { allRates, isFailingNow, rateWords } from "./users.js";

export function question({ ask, group }) {
  if (ask.certifies) return `Has ${group.name} stopped on every host of ${ask.certifies.plane}?`;
  if (ask.proposed_by) return `${ask.proposed_by} wants to switch ${group.name} to ${ask.to}. Approve?`;
  if (ask.steps) return `${group.name} is worse on ${group.plane} than usual. Try ${ask.to}?`;
  const target = group.health[ask.to].verdict;
  if (group.unhealthy && target !== "up") return `${condition(group)}, and ${target === "down" ? "down" : "not healthy"} on ${ask.to} too`;
  if (group.drill && !group.unhealthy) return `Drill: ${group.plane} counts as down for ${group.name}. Fail over to ${ask.to}?`;
  return group.unhealthy ? `${condition(group)}. Fail over to ${ask.to}?` : `Fail over ${group.name} to ${ask.to}?`;
}

const groupsAre = number => `${count(number, "group")} ${number === 1 ? "is" : "are"}`;

/** Names the group of a broken path, unless there is only one. */
const ofGroup = ({ group }) => (live.overview.counts.groups > 1 ? ` of ${group}` : "");

/** What needs a person or hurts users now, if anything does. */
function emergency() {
  const { asks, counts, groups, switchovers, alarms } = live.overview;
  const planes = planesWithTotals();
  const stuck = switchovers.find(needsPerson);
  const cutOff = alarms.find(it => it.kind === "path-broken");
  const sick = groups.find(it => it.unhealthy && !it.switchover);
  const forked = groups.find(it => Object.values(it.database?.servers ?? {}).some(server => server.role === "forked"));
  const [path] = pathsInUse();
  if (counts.asks) return counts.asks > 1 ? `${count(counts.asks, "decision")} are waiting for an answer` : question(asks[0]);
  if (stuck) return `${stuck.group} is waiting for an operator`;
  if (planes.length > 0 && planes.every(isAllDown)) return "Both planes are down";
  if (path) return `${pathWords(path)}, where users${ofGroup(path)} are sent`;
  if (cutOff) return `A path to the active plane of ${cutOff.group} is broken`;
  if (sick && Object.values(sick.health).every(it => it.verdict === "down") && counts.unhealthy === 1) {
    return `${sick.name} is down on both planes`;
  }
  if (sick) return counts.unhealthy > 1 ? `${count(counts.unhealthy, "group")} are unhealthy on their active plane` : condition(sick);
  return forked && `A server of ${forked.database.name} has transactions that the primary lacks`;
}

/** What would make the next failure worse, if anything would. */
function risk() {
  const { counts, groups, switchovers, alarms, members } = live.overview;
  const planes = planesWithTotals();
  const [last] = switchovers;
  const down = planes.find(isAllDown);
  const [path] = planes.flatMap(it => brokenPaths(it.name));
  const fails = health => (health.verdict !== "up" || health.no_way_in) && !health.sleep;
  const exposed = groups.find(it => Object.values(it.health).some(fails));
  const notReady = counts.not_ready && groups.find(it => it.readiness?.ready === false);
  const lost = members.find(it => it.role === "lost");
  if (counts.unusual) return `${groupsAre(counts.unusual)} worse than usual`;
  if (last?.state === "undone") return `The last switchover of ${last.group} was rolled back`;
  if (last?.state === "done" && isOutage(last) && isBroken(last)) return `The failover of ${last.group} did not reach all users`;
  if (down) return `${down.name} is down, so there is no standby`;
  if (counts.without_standby > 1) return `${count(counts.without_standby, "group")} have no healthy standby`;
  if (exposed) return `${exposed.name} has no healthy standby`;
  if (path) return `${pathWords(path)}, the standby${ofGroup(path)}`;
  if (counts.not_ready > 1) return `${count(counts.not_ready, "group")} could not fail over now`;
  if (notReady) return `${notReady.name} could not fail over now`;
  if (lost) return `${lost.kind === "observer" ? "Observer" : "Controller"} ${lost.name} is unreachable`;
  return alarms.some(it => !it.acknowledged) && "The active planes are healthy, but an alarm needs attention";
}

/** The state of the cluster as `[tone, shape, sentence]`. It does not repeat the titles of the cards below it. */
export function headline() {
  const { counts, groups, switchovers } = live.overview;
  const lost = sites().find(it => it.lost);
  const running = switchovers.find(it => !hasEnded(it));
  const urgent = emergency();
  if (lost) return ["wrong", "down", `Site ${lost.name} is unreachable${urgent ? `${/^[A-Z]/.test(urgent) ? "." : ":"} ${urgent}` : ""}`];
  if (urgent) return ["wrong", "down", urgent];
  if (counts.moving > 1) return ["moving", "wait", `${groupsAre(counts.moving)} moving`];
  if (running) return ["moving", "wait", `A ${isOutage(running) ? "failover" : "switchover"} of ${running.group} is under way`];
  const risky = risk();
  if (risky) return ["warn", "warn", risky];
  const failing = groups.find(it => isFailingNow(it.users));
  if (failing) return ["warn", "warn", `Requests of ${failing.name} are failing`];
  if (counts.groups === 0) return ["soft", "idle", "The cluster has no groups yet"];
  return ["fine", "up", counts.groups === 1 ? `${groups[0].name} is healthy`
    : `All ${count(counts.groups, "group")}${shownTeam() && ` of team ${shownTeam()}`} are healthy`];
}

/** The next step in an emergency for which the page has no button. */
export function nextStep() {
  const { counts, groups } = live.overview;
  const [path] = pathsInUse();
  const isDownOnBoth = group => Object.values(group.health).every(it => it.verdict === "down");
  if (counts.asks) return undefined;
  if (groups.some(isDownOnBoth)) {
    return "A switch cannot help a group that is down on both planes. Repair either plane, starting with what both of them use.";
  }
  return path && "Check the firewall and the address on that path; `biplane ready` shows the error. "
    + "If the path to the other plane works, you can switch the group there.";
}

/** Where the routes send users, in one sentence. */
export function whereabouts() {
  const used = planesWithTotals().filter(it => it.routed > 0);
  const verb = isCurrent() ? "are sent" : "were sent";
  if (used.length < 2) return used[0] && `All users ${verb} to ${used[0].name}.`;
  return `Users of ${groupsOn(used[0])} ${verb} to ${used[0].name}, and those of ${groupsOn(used[1])} to ${used[1].name}.`;
}

/** The totals, in one line. `isSaid` leaves out the healthy groups, for a headline that counts them. */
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
  ].filter(Boolean).join(" · ");
}
