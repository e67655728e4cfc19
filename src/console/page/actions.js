// The actions on groups, planes and running operations. `confirm.js` describes an action's fields.

import { get, send } from "./api.js";
import { commandLine, count, items, parseSpan, span, spanWord } from "./format.js";
import { live } from "./live.js";

export const otherPlane = name => live.overview.planes.find(plane => plane.name !== name).name;

const dryRun = request => send({ ...request, body: { ...request.body, dry_run: true }, patience: 8000 });
const routePlan = plan => ({ ...plan, basis: plan.epoch, heading: `Dry run at epoch ${plan.epoch}` });

/** An action that sends only a reason. */
function simple(path, words, done, rest, body = {}, options = {}) {
  return {
    request: ({ reason }) => ({ path, body: { ...body, reason } }),
    command: ({ reason }) => commandLine(words, { ...options, reason }),
    done: () => done,
    ...rest,
  };
}

function stillOpen(ask) {
  return live.overview.asks.some(it => it.ask.id === ask.id) ? null : "This request was answered, or has ended.";
}

function approveShift(ask) {
  const { id, group, to, steps } = ask;
  return simple(`/v1/asks/${id}/approve`, ["approve", id], `Approved. ${steps[0]} % of the users of ${group} go to ${to}.`, {
    group, verb: `Try ${to}`, main: true, advisory: true, title: `Try ${to} with users of ${group}?`,
    effects: [
      `${steps.map(share => `${share} %`).join(", then ")} of the users go to ${to}, and then all of them.`,
      `If ${to} does not serve them better at a step, they return.`,
    ],
    barred: () => stillOpen(ask),
  });
}

export function approve(ask) {
  if (ask.steps) return approveShift(ask);
  const { id, group, to, base, certifies, proposal } = ask;
  const author = certifies?.by ?? ask.proposed_by;
  const risky = certifies || proposal?.kind === "forced" || proposal?.override;
  const verb = certifies ? `Confirm that ${certifies.plane} has stopped` : `${author ? "Switch" : "Fail over"} to ${to}`;
  const done = certifies ? `Confirmed. ${group} can start on ${to}.` : `Approved. Biplane checks ${to} again, then moves ${group}.`;
  return simple(`/v1/asks/${id}/approve`, ["approve", id], done, {
    group, verb, main: true, advisory: true,
    title: certifies ? `Has ${group} stopped on every host of ${certifies.plane}?`
      : `${author ? "Switch" : "Fail over"} ${group} to ${to}?`,
    effects: [
      certifies && `${group} then starts on ${to}. If it still runs on ${certifies.plane}, both planes write at once.`,
      !author && "The observers vote once more. If the active plane has recovered, nothing moves.",
      ask.data_loss && `Data: ${ask.data_loss}.`,
      proposal?.kind === "forced" && "This switch is forced: it skips all prechecks.",
      proposal?.override && `It ignores these safety rules: ${proposal.override.join(", ")}.`,
      proposal?.accept_loss && `It accepts the loss of recent data: ${proposal.accept_loss}.`,
    ],
    barred: () => stillOpen(ask) ?? (author === live.who.name ? "You requested this, so another person must approve it." : null),
    plan: !certifies && (async () => {
      const plan = await dryRun({ path: `/v1/groups/${group}/propose`, match: base, body: { to, ...proposal } });
      // This dry run repeats the requested switch, so drop the obstacles and warnings that only say
      // that this approval request is already open.
      const others = texts => texts?.filter(text => !new RegExp(`\\b${id}\\b`).test(text));
      return routePlan({ ...plan, obstacles: others(plan.obstacles), warnings: others(plan.warnings) });
    }),
    typed: () => risky && group,
  });
}

/** Approves the failovers that the cluster has requested for a team. Other requests need a look of their own. */
export function approveAll(team) {
  const failovers = live.overview.asks.map(it => it.ask).filter(it => !it.certifies && !it.proposed_by && !it.steps);
  const words = count(failovers.length, "group");
  return failovers.length > 1 && {
    groups: failovers.map(it => it.group), verb: `Fail over ${words}`, main: true, title: `Fail over ${words} of team ${team}?`,
    effects: [
      ...failovers.map(it => `${it.group} to ${it.to}: ${it.cause}.${it.data_loss ? ` Data: ${it.data_loss}.` : ""}`),
      "The observers vote once more. A group whose active plane has recovered does not move.",
    ],
    run: async ({ reason }) => {
      const sent = await Promise.allSettled(failovers.map(it => send({ path: `/v1/asks/${it.id}/approve`, body: { reason } })));
      const failed = failovers.filter((_, at) => sent[at].reason).map(it => it.group);
      if (failed.length > 0) {
        throw new Error(`Not known to be approved: ${failed.join(", ")}. ${sent.find(it => it.reason).reason.message}`);
      }
    },
    command: ({ reason }) => commandLine(["approve"], { team, reason }),
    done: () => "Approved. Biplane checks the other plane again, then moves the groups.",
  };
}

export function deny(ask, plane) {
  const { id, group } = ask;
  return simple(`/v1/asks/${id}/deny`, ["deny", id], "The request is denied.", {
    group, verb: ask.certifies ? "Deny" : `Stay on ${plane}`, title: `Deny the request for ${group}?`,
    effects: [ask.certifies ? `${group} stays without an active plane, and the switchover keeps waiting.`
      : `Its users stay on ${plane}. You can still switch ${group} by hand.`],
    barred: () => stillOpen(ask),
  });
}

/** The kinds of alarms whose acknowledgement also lifts a safeguard. */
const LIFTS = {
  budget: "This also lets groups fail over automatically again.",
  unstable: "This also accepts the plane as a failover target again.",
};

export function acknowledge({ id, kind, group, team, text }) {
  return simple(`/v1/alarms/${id}/ack`, ["ack", id], "The alarm is acknowledged.", {
    group, team, verb: "Acknowledge", about: `alarm ${id}`, title: "Acknowledge this alarm?",
    effects: [text, "Others will see that you are looking after it.", LIFTS[kind]],
  });
}

/** Acknowledges the alarms of one cause. Those that would lift a safeguard are never mixed with others. */
export function acknowledgeAll(cause, alarms) {
  const waiting = alarms.filter(it => !it.acknowledged);
  const isOneKind = waiting.every(it => it.kind === waiting[0].kind);
  const chosen = waiting.filter(it => isOneKind || !LIFTS[it.kind]);
  const words = count(chosen.length, "alarm");
  return chosen.length > 0 && {
    groups: chosen.map(it => it.group), team: chosen.every(it => it.team === chosen[0].team) && chosen[0].team,
    verb: `Acknowledge ${words}`, about: cause, title: `Acknowledge ${words}?`,
    effects: [
      cause, "Others will see that you are looking after it.", LIFTS[chosen[0].kind],
      chosen.length < waiting.length
        && `This leaves out ${count(waiting.length - chosen.length, "alarm")} whose acknowledgement would allow failovers again.`,
    ],
    run: async ({ reason }) => {
      // Skip those that have ended or were acknowledged since the dialog opened, also by an attempt that broke off.
      const open = (await get("/v1/alarms")).filter(it => !it.acknowledged && chosen.some(({ id }) => id === it.id));
      for (const { id } of open) await send({ path: `/v1/alarms/${id}/ack`, body: { reason } });
    },
    command: ({ reason }) => commandLine(["ack", ...chosen.map(it => it.id)], { reason }),
    done: () => `You have acknowledged ${words}.`,
  };
}

/** Requests approval for a planned switch, which is the only action that a proposer may take. */
function propose(name, to) {
  const request = ({ reason }, plan) => ({ path: `/v1/groups/${name}/propose`, match: plan?.epoch, body: { to, reason } });
  return {
    group: name, proposes: true, main: true, request,
    label: `Propose a switch to ${to}`, verb: "Request approval", title: `Propose to switch ${name} to ${to}?`,
    effects: ["Nothing moves until an operator approves."],
    plan: values => dryRun(request(values)).then(routePlan),
    command: ({ reason }, plan) => commandLine(["switch", name], { to, epoch: plan?.epoch, "with-approval": true, reason }),
    done: () => ({ message: "The request waits for an operator.", go: "#/" }),
  };
}

export function switchTo({ name, plane, exclusive }, to = otherPlane(plane), forced = false) {
  if (live.who.role === "proposer" && !forced && to !== plane) return propose(name, to);
  const request = (values, plan) => ({
    path: `/v1/groups/${name}/${values.approval ? "propose" : "switch"}`,
    match: plan?.epoch,
    body: {
      to, kind: values.forced ? "forced" : "planned", override: items(values.rules), reason: values.reason,
      accept_loss: values.loss?.trim() || undefined, host_is_off: values.off || undefined,
    },
  });
  return {
    group: name, verb: `Switch to ${to}`, title: `Switch ${name} to ${to}?`, main: true, request,
    verbFor: values => (values.approval ? "Request approval" : null),
    fields: [
      { name: "approval", type: "checkbox", label: "Ask a second person to approve" },
      { name: "forced", type: "checkbox", label: "Force it", hint: "(skips the prechecks)", value: forced, more: !forced },
      { name: "rules", label: "Safety rules to ignore", hint: "(their names)", more: true },
      ...(exclusive ? [
        { name: "loss", label: "Data loss to accept", hint: "(when forced: 12s, 2m or any)", more: true },
        { name: "off", type: "checkbox", label: "The old host is off", hint: "(if not, both planes write)", more: true },
      ] : []),
    ],
    plan: values => dryRun(request(values)).then(routePlan),
    typed: values => (values.forced || values.rules.trim()) && name,
    command: (values, plan) => commandLine(["switch", name], {
      to, epoch: plan?.epoch, forced: values.forced, override: items(values.rules), "accept-loss": values.loss?.trim(),
      "host-is-off": values.off, "with-approval": values.approval, reason: values.reason,
    }),
    done: answer => (answer.ask ? { message: "The request waits for a second person.", go: "#/" }
      : { message: `The switchover of ${name} has started.`, go: `#/switchover/${answer.switchover}` }),
  };
}

export function certify(name, { plane, index }) {
  const options = { "certify-fenced": plane, fence: index };
  return simple(`/v1/groups/${name}/certify-fenced`, ["switch", name], "The request waits for a second person.", {
    group: name, verb: `Confirm that ${plane} has stopped`, title: `Has ${name} stopped on every host of ${plane}?`,
    effects: [`When a second person approves, the switchover continues. If ${name} still runs on ${plane}, both planes write at once.`],
    typed: () => name,
  }, { plane, fence: index }, options);
}

/** An action that lasts for a time, or until somebody ends it. */
function lasting(path, words, rest, options = {}) {
  return {
    fields: [{ name: "time", label: "For how long", hint: "(such as 30m or 8h; empty: until you end it)" }],
    request: ({ time, reason }) => {
      const ms = parseSpan(time, "For how long");
      if (ms === 0 || ms > 365 * 86400000) throw new Error("For how long: write a time above zero, and at most 365d.");
      return { path, body: { on: true, for_ms: ms, reason } };
    },
    command: ({ time, reason }) => commandLine(words, { ...options, for: time.trim() && spanWord(parseSpan(time, "Time")), reason }),
    ...rest,
  };
}

/** Freezes the group `name`, or all groups if no name is given. */
export function freeze(name) {
  const what = name ?? "all groups";
  return lasting(name ? `/v1/groups/${name}/freeze` : "/v1/freeze", name ? ["freeze", name] : ["freeze"], {
    group: name, verb: `Freeze ${what}`, title: `Freeze ${what}?`, done: () => `Automatic failover of ${what} is off.`,
    effects: ["There is no automatic failover while a group is frozen. You can still switch by hand."],
  }, { all: !name });
}

export function thaw(name) {
  const { counts, groups } = live.overview;
  const what = name ?? "all groups";
  return simple(name ? `/v1/groups/${name}/freeze` : "/v1/freeze", name ? ["thaw", name] : ["thaw"], `You have thawed ${what}.`, {
    group: name, verb: `Thaw ${what}`, title: `Thaw ${what}?`,
    effects: [
      "Automatic failover resumes. A group whose active plane is down may move at once.",
      !name && `This ends the freezes of ${count(counts.frozen, "group")}, whoever set them. Among them:`,
      ...groups.filter(it => !name && it.frozen != null).slice(0, 10)
        .map(it => `${it.name}, by ${it.frozen_by?.by ?? "an operator"}: ${it.frozen || "no reason given"}`),
    ],
  }, { on: false }, { all: !name });
}

export function drain(plane) {
  return lasting(`/v1/planes/${plane}/drain`, ["exclude", plane], {
    verb: `Exclude ${plane}`, title: `Exclude ${plane} as a target?`, done: () => `${plane} is excluded as a target.`,
    effects: [`No group fails over to ${plane}. Groups that are on it stay there.`],
  });
}

export function undrain(plane) {
  return simple(`/v1/planes/${plane}/drain`, ["include", plane], `${plane} is a target again.`, {
    verb: `Allow ${plane}`, title: `Allow ${plane} as a target again?`, effects: [`Groups can fail over to ${plane} again.`],
  }, { on: false });
}

export function evacuate(plane) {
  const path = `/v1/planes/${plane}/evacuate`;
  const some = names => names.slice(0, 10).join(", ") + (names.length > 10 ? ` and ${names.length - 10} more` : "");
  return simple(path, ["evacuate", plane], `The evacuation of ${plane} has started.`, {
    verb: `Evacuate ${plane}`, title: `Move every group away from ${plane}?`, typed: () => plane,
    plan: () => dryRun({ path }).then(({ leave, stay, obstacles = [], warnings = [] }) => ({
      basis: leave.join(), obstacles,
      steps: [`exclude ${plane} as a target`, `switch ${count(leave.length, "group")} to ${otherPlane(plane)}: ${some(leave) || "none"}`],
      warnings: [...Object.entries(stay).map(([group, why]) => `${group} stays: ${why}`), ...warnings].slice(0, 20),
    })),
  });
}

export const abortEvacuation = () => simple("/v1/evacuations/abort", ["evacuate"], "The evacuation starts no more switchovers.", {
  verb: "Abort the evacuation", title: "Abort the evacuation?", effects: ["Running switchovers finish. No others start."],
}, {}, { abort: true });

export const removeGateway = name => simple(`/v1/gateways/${name}/remove`, ["gateway", "remove", name], `${name} is removed.`, {
  verb: "Remove", about: `gateway ${name}`, title: `Remove gateway ${name}?`,
  effects: ["Switchovers no longer wait for it, and its alarms end. If it starts again, the cluster accepts it."],
});

/** Returns the actions that a switchover allows in its current state. */
export function interventions({ id, group, from, to, state, stuck_in: stuckIn, hooks, known_lag: lag }) {
  const back = live.overview.groups.find(it => it.name === group)?.health[from].verdict ?? "up";
  const barred = () => (at("fencing", "verifying") && back !== "up" ? `It cannot be aborted while ${group} is not up on ${from}.` : null);
  // Only the wait for replication can be skipped, never the wait for the old plane to stop.
  const waitsForData = lag || hooks?.some(it => it.hook === "replication");
  const at = (...states) => states.includes(stuckIn ?? state);
  const of = (word, verb, effect, rest) => simple(`/v1/switchovers/${id}/${word}`, ["switchover", word, id], `${verb}: done.`, {
    group, verb, about: id, title: `${verb}: ${group} to ${to}?`, effects: [effect], ...rest,
  });
  const skipData = {
    fields: [{ name: "loss", label: "Data loss to accept", hint: "(12s, 2m or any)" }],
    request: ({ loss, reason }) => ({ path: `/v1/switchovers/${id}/skip`, body: { accept_loss: loss.trim() || undefined, reason } }),
    command: ({ loss, reason }) => commandLine(["switchover", "skip", id], { "accept-loss": loss.trim(), reason }),
  };
  return [
    stuckIn && at("activating", "verifying") && of("retry", "Retry", "Biplane tries the step again.", { main: true }),
    at("paused") && of("resume", "Resume", "The switchover continues.", { main: true }),
    !stuckIn && at("prechecking", "preparing") && of("pause", "Pause", "It waits until somebody resumes or aborts it."),
    (at("preparing", "activating", "verifying") || (at("fencing") && waitsForData)) && of("skip", "Skip this step",
      "It continues without what it waits for, and the record says so. The end of leases cannot be skipped.",
      { typed: () => group, ...(at("fencing") && skipData) }),
    at("prechecking", "preparing", "paused", "fencing", "verifying") 
      && of("abort", "Abort", `Users stay on ${from}, or go back there.`, { barred }),
  ];
}

export function startDrill({ group, kind, stay, goal }) {
  const times = () => ({ stay_ms: parseSpan(stay, "Stay"), goal_ms: parseSpan(goal, "Goal") });
  const request = ({ reason }) => ({ path: "/v1/drills", body: { group, kind, ...times(), reason } });
  const word = ms => ms !== undefined && spanWord(ms);
  return {
    group, verb: "Start the drill", title: `Start a drill of ${group}?`, request,
    effects: [["switch", "outage"].includes(kind) && "This moves real users."],
    plan: values => dryRun(request(values)).then(plan => ({ ...plan, basis: plan.home })),
    command: ({ reason }) => commandLine(["drill", "start", group], {
      kind, stay: word(times().stay_ms), goal: word(times().goal_ms), reason,
    }),
    done: answer => `Drill ${answer.drill} has started.`,
  };
}

export const abortDrill = ({ id, group, home }) => simple(`/v1/drills/${id}/abort`, ["drill", "abort", id], `Drill ${id} is aborted.`, {
  group, verb: "Abort the drill", about: id, title: `Abort the drill of ${group}?`,
  effects: [`${group} stays on ${home}, or returns there at once.`],
});

export function abortSiteDrill({ id, plane, home }) {
  return simple(`/v1/drills/${id}/abort`, ["drill", "abort", id], `Drill ${id} is aborted.`, {
    verb: "Abort the drill", about: id, title: `Abort the drill of ${plane}?`,
    effects: [`Any cut ends, and the groups stay on ${home} or return there at once.`],
  });
}

export function startShift({ group, kind, steps, bake }) {
  const trial = kind === "trial";
  const given = () => {
    const shares = items(steps.replaceAll("%", "")).map(Number);
    if (!shares.every(share => Number.isInteger(share) && share > 0 && share < 100)) {
      throw new Error("Steps: write whole percentages from 1 to 99, such as 5, 25, 50.");
    }
    return { steps: shares.length ? shares : undefined, bake_ms: parseSpan(bake, "Time at each step") };
  };
  const request = ({ reason }) => ({ path: "/v1/shifts", body: { group, trial, ...given(), reason } });
  return {
    group, verb: "Start the shift", title: `Start a gradual shift of ${group}?`, request,
    effects: ["This moves real users. They go back if the new plane does worse.",
      bake.trim() && /^\d+\s*[a-z]+$/i.test(bake.trim()) && `Each step lasts at least ${bake.trim()}.`],
    plan: async values => {
      const { home, to, steps: shares, obstacles, warnings } = await dryRun(request(values));
      const last = trial ? `send all users back to ${home}` : `switch all users to ${to}`;
      const first = shares.map(share => `send ${share} % of the users to ${to}, and compare`);
      return { basis: home, obstacles, warnings, steps: [...first, last] };
    },
    command: ({ reason }) => commandLine(["shift", "start", group], {
      steps: given().steps?.join(), bake: given().bake_ms && spanWord(given().bake_ms), trial, reason,
    }),
    done: answer => `Shift ${answer.shift} has started.`,
  };
}

export function shiftToSplit(group) {
  const request = ({ reason }) => ({ path: "/v1/shifts", body: { group, to_split: true, reason } });
  return {
    group, verb: "Shift to the split", title: `Move the users of ${group} to its split?`, request,
    effects: ["This moves real users in steps. They go back if the plane that gets them does worse."],
    plan: async values => {
      const { home, to, steps, obstacles, warnings } = await dryRun(request(values));
      return { basis: home, obstacles, warnings, steps: steps.map(share => `send ${share} % of the users to ${to}, and compare`) };
    },
    command: ({ reason }) => commandLine(["shift", "start", group], { "to-split": true, reason }),
    done: answer => `Shift ${answer.shift} has started.`,
  };
}

export function steering({ id, group, state, home, bake_ms: bake, from_share: split }) {
  const of = (path, word, verb, effect, options) => simple(`/v1/shifts/${id}/${path}`, ["shift", word, id], `${verb}: done.`, {
    group, verb, about: id, title: `${verb}: the shift of ${group}?`, effects: [effect],
  }, {}, options);
  const steerable = state === "comparing" || state === "paused";
  return [
    state === "comparing" && of("pause", "pause", "Pause", "Users stay where they are until somebody resumes it."),
    state === "paused" && of("resume", "resume", "Resume", `It compares the planes again. A step lasts ${span(bake)}.`),
    steerable && of("skip", "resume", "Next step", "It takes the next step without comparing the planes.", { next: true }),
    steerable && of("abort", "abort", "Roll back", `${split ? "The shifted" : "All"} users return to ${home}, one step at a time.`),
  ];
}
