// Every action goes through one dialog: what will happen, what prevents it, and the same action as a command line.
//
// An action has:
//   title, verb     the question, and the words of the button that answers it; verbFor(v) if fields change those
//   group | role    who may: an operator of this group; or "operator" of all groups, or "admin"
//   groups, team    the groups of an action on several; the team whose operators may take it too
//   proposes        true if it only requests approval of a planned switch, which a proposer may do too
//   barred()        why it is not possible now, if that is known
//   fields          [{ name, label, hint, value, type, options, more }]; every action but a `plain` one also has a reason
//   effects         what it does, in sentences
//   request(v, p)   its request, for the values of the fields and the plan; it throws if a value is wrong
//   run(v)          instead of `request`, for an action that sends several requests, which are safe to repeat
//   plan(v)         its dry run: { basis, steps, obstacles, warnings }. The basis is the epoch or version that it holds for
//   typed(v)        the name that must be typed, for actions that can lose traffic or data
//   command(v, p)   its command line
//   done(answer, v) the message after it succeeded, or { message, go } with the view to open

import { send } from "./api.js";
import { h } from "./dom.js";
import { stop } from "./format.js";
import { endsLogin, isLimited, isLive, live, redraw, showsOldAnswer } from "./live.js";
import { prose } from "./parts.js";

/**
 * Returns the reason why an action cannot be taken now, if there is one. The controller still
 * decides; this check only spares the user a refused request.
 */
export function whyNot(action) {
  const { name, role, groups, teams } = live.who;
  if (!isLive()) return "The page is not live, so actions are off.";
  if (!live.overview.quorum) return "There is no quorum, so nothing can be changed.";
  const acts = role === "operator" || role === "admin" || (role === "proposer" && action.proposes);
  if (!acts) return `${name} is a ${role}. Ask ${action.role === "admin" ? "an admin" : "an operator"} to do this.`;
  if (action.role === "admin" && role !== "admin") return "Only an admin can do this.";
  const isOwn = action.team && teams?.includes(action.team);
  if (isLimited() && !isOwn && !(action.groups ?? [action.group]).every(it => groups.includes(it))) {
    return `${name} can act only on ${groups.join(", ") || "groups of its team"}.`;
  }
  if (showsOldAnswer()) return "This view could not be refreshed, so actions are off.";
  return action.barred?.();
}

/** A row of buttons, one for each action, with the reasons of those that are disabled. */
export function buttons(...actions) {
  const rows = actions.filter(Boolean).map(action => [action, whyNot(action)]);
  const reasons = [...new Set(rows.map(([, why]) => why).filter(Boolean))];
  return rows.length > 0 && h("div.actions",
    rows.map(([action, why]) => h("button", {
      key: action.label ?? action.verb, type: "button", class: action.main && "main", disabled: !!why, title: why,
      "aria-label": action.about && `${action.label ?? action.verb}: ${action.about}`, onclick: () => open(action),
    }, `${action.label ?? action.verb}…`)),
    reasons.map(why => h("p.why.small", why)));
}

let current = null;
let message = null;

/** Shows a short message at the edge of the page. */
export function tell(text) {
  const own = (message = { text });
  setTimeout(() => {
    if (message === own) message = null;
    redraw();
  }, 8000);
  redraw();
}

export function open(action) {
  const values = Object.fromEntries((action.fields ?? []).map(field => [field.name, field.value ?? ""]));
  current = { action, values: { reason: "", typed: "", ...values }, id: crypto.randomUUID(), edits: 0 };
  redraw();
}

/**
 * Runs the dry run when the dialog opens, after each edit, and after each change in the cluster.
 */
async function replan(state) {
  const wanted = `${state.edits}/${live.changes}`;
  if (!state.action.plan || state.planning || state.planned === wanted || state.sending || state.unsure || whyNot(state.action)) return;
  const { edits } = Object.assign(state, { planning: true, planned: wanted });
  try {
    const plan = await state.action.plan(state.values);
    // A plan for another epoch must not replace the one that the person has read.
    if (state.plan && state.plan.basis !== plan.basis) state.overtaken = true;
    else Object.assign(state, { plan, planEdits: edits, planError: "" });
  } catch (error) {
    if (!endsLogin(error)) state.planError = error.message;
    if (!error.status || error.status >= 500) setTimeout(() => (state.planned = null), 2000);
  }
  redraw();
  setTimeout(() => {
    state.planning = false;
    redraw();
  }, 200);
}

/** Why the dialog's button is disabled. */
function obstacle({ action, values, plan, ...state }) {
  const name = action.typed?.(values);
  if (state.sending) return "Waiting for the controller…";
  const why = whyNot(state.unsure ? { ...action, barred: null } : action);
  if (why || state.unsure) return why;
  if (state.overtaken) return "The cluster has changed since this plan was made.";
  if (state.planError) return "The dry run failed.";
  if (action.plan && state.planEdits !== state.edits) return "Running the dry run…";
  if (plan?.obstacles.length && !action.advisory) return "The dry run found something that prevents this.";
  if (name && values.typed.trim().toLowerCase() !== name) return `Type ${name} to confirm.`;
}

async function submit(state) {
  if (state.sending) return;
  // The page can stop being live between the last redraw and the click.
  const why = obstacle(state);
  if (why) {
    if (!state.unsure) state.error = `Nothing was sent. ${why}`;
    return redraw();
  }
  const { action, values } = state;
  Object.assign(state, { sending: true, error: "" });
  redraw();
  try {
    // After an unknown outcome the same request is sent again with the same key, so it runs only once.
    if (!action.run) state.unsure ??= { ...(await action.request(values, state.plan)), key: crypto.randomUUID() };
    const done = action.done(await (action.run ? action.run(values) : send(state.unsure)), values);
    if (current === state) document.querySelector("dialog")?.close();
    tell(done.message ?? done);
    if (done.go) location.hash = done.go;
  } catch (error) {
    endsLogin(error);
    const unknown = error.status === 0 || error.status === 504;
    if (!unknown) state.unsure = null;
    state.error = unknown ? "No answer came, so this may or may not have happened. It is safe to press the button again." : error.message;
    if (current !== state) tell(`${action.verb}: ${state.error}`);
  }
  state.sending = false;
  redraw();
}

/** One labelled field. `changed` gets its new value. */
export function field({ name, label, hint, value, type = "text", options, ...more }, changed) {
  const box = type === "checkbox";
  const props = { name, oninput: ({ target }) => changed(box ? target.checked : target.value), ...more, more: null };
  const input = options
    ? h("select", { ...props, value }, Object.entries(options).map(([word, text]) => h("option", { value: word }, text)))
    : h("input", { autocomplete: "off", autocapitalize: "none", ...props, type, ...(box ? { checked: !!value } : { value }) });
  const words = h("span", label, hint && h("span.hint", ` ${hint}`));
  return h("label", { key: name, class: box && "check" }, box ? [input, words] : [words, input]);
}

function planShown({ action, plan, planError, overtaken }, again) {
  if (overtaken) return h("div.notice", h("p", "The cluster has changed since this plan was made."),
    h("button", { type: "button", onclick: again }, "Show the new plan"));
  if (planError) return h("p.notice.lines", { role: "alert" }, prose(planError));
  if (!plan) return action.plan && h("p.soft", "Running the dry run…");
  return h("div.stack",
    h("h3", plan.heading ?? "Dry run"),
    plan.steps.length > 0 && h("ol.numbered", plan.steps.map(step => h("li", step))),
    plan.obstacles.length > 0
      ? h("ul.notice", plan.obstacles.map(it => h("li", h("b", action.advisory ? "May prevent it: " : "Prevented: "), prose(stop(it)))))
      : h("p", "Nothing prevents this."),
    plan.advice && h("p", h("b", "Advice: "), stop(plan.advice.text)),
    plan.warnings?.length > 0 && h("ul.notice", plan.warnings.map(it => h("li", h("b", "Warning: "), prose(stop(it))))));
}

function form(state) {
  const { action, values } = state;
  const edit = (spec, replans = true) => field({ ...spec, disabled: !!state.unsure }, value => {
    values[spec.name] = value;
    state.edits += replans ? 1 : 0;
    redraw();
  });
  const again = () => {
    Object.assign(state, { plan: null, overtaken: false, edits: state.edits + 1 });
    document.getElementById("confirm-title").focus();
    redraw();
  };
  const fields = more => (action.fields ?? []).filter(it => !!it.more === more).map(it => edit(it));
  const [why, name] = [obstacle(state), action.typed?.(values)];
  let command;
  try {
    command = action.command(values, state.plan);
  } catch (error) {
    command = `# ${error.message}`;
  }
  return h("form.stack", { onsubmit: event => (event.preventDefault(), submit(state)) },
    h("h2", { id: "confirm-title", tabindex: "-1", autofocus: true }, action.title),
    action.effects?.filter(Boolean).map(text => h("p", prose(text))),
    planShown(state, again),
    fields(false),
    fields(true).length > 0 && h("details", h("summary", "More options"), h("div.stack", fields(true))),
    !action.plain && edit({ name: "reason", label: "Reason", hint: "(optional, kept in the audit log)", maxlength: 1000 }, false),
    name && edit({ name: "typed", label: `Type ${name} to confirm` }, false),
    state.error && h("p.notice.lines", { role: "alert" }, prose(state.error)),
    h("div.decide",
      h("div.actions",
        h("button.main", { type: "submit", disabled: !!why }, action.verbFor?.(values) ?? action.verb),
        h("button", { type: "button", onclick: ({ target }) => target.closest("dialog").close() }, "Cancel")),
      why && h("p.why.small", why)),
    h("p.command.small", h("span.soft", "Command line: "), h("code", command)));
}

/** Renders the dialog, if one is open, and the container for messages. */
export function overlay() {
  const state = (current = live.who && live.overview ? current : null);
  if (state) replan(state);
  const closed = () => {
    if (current === state) current = null;
    redraw();
  };
  return [
    state && h("dialog", { key: state.id, "aria-labelledby": "confirm-title", onclose: closed }, form(state)),
    h("div.message", { role: "status" }, message && h("p", message.text)),
  ];
}

/** Opens a newly rendered dialog as a modal. Call this function after each render. */
export function showDialog() {
  const dialog = document.querySelector("dialog");
  if (!dialog || current.shown) return;
  current.shown = true;
  dialog.showModal();
}
