// The configuration and the tokens.

import { get, send } from "./api.js";
import { buttons, tell } from "./confirm.js";
import { h } from "./dom.js";
import { commandLine, count, items, moment } from "./format.js";
import { live, now, read, redraw } from "./live.js";
import { loaded, section, table } from "./parts.js";

/** The text in the editor, and the version that it replaces. */
let draft = null;
/** A token that was just created. It is shown once, and kept nowhere else. */
let created = null;

/** Discards the configuration draft and the new token, so that the next user sees neither. */
export function forgetSettings() {
  draft = created = null;
}

/** The API has the old names of the cluster file's renamed keys. */
const RENAMED = [
  [/^members\b/, "controllers"], [/^(controllers\.[^.]+\.)member$/, "$1peer"], [/^(groups\.[^.]+\.)dwell$/, "$1cooldown"],
  [/^(groups\.[^.]+\.)license$/, "$1drill_requirement"], [/^(groups\.[^.]+\.)home$/, "$1preferred_plane"],
  [/^(routes\.[^.]+\.)front_door\b/, "$1public_endpoint"],
];

function difference({ path, was, is, added = [], removed = [] }) {
  const value = it => h("code", JSON.stringify(it));
  const key = h("b", RENAMED.reduce((name, [old, current]) => name.replace(old, current), path));
  if (added.length || removed.length) return [key, added.map(it => [" adds ", value(it)]), removed.map(it => [" removes ", value(it)])];
  if (was === undefined) return is === undefined ? [key, " changes its order"] : [key, " is new: ", value(is)];
  return is === undefined ? [key, " is removed; it was ", value(was)] : [key, " changes from ", value(was), " to ", value(is)];
}

function apply({ text, base, kept }) {
  const request = (reason, dry) => ({ method: "PUT", path: "/v1/config", match: base, body: { text, reason, dry_run: dry } });
  return {
    role: "admin", label: "Review the changes", verb: "Apply", title: "Apply this configuration?", main: true,
    effects: ["It becomes active on all controllers. Groups stay on their planes, unless the dry run announces a failover or failback.",
      !kept && "To use the command line instead, first download the edited text as cluster.toml."],
    request: ({ reason }) => request(reason, false),
    barred: () => (live.overview.config_version === base ? null : "Another version became active. Cancel, and review the changes again."),
    plan: async () => {
      const { version, changes, all, in_force: active, obstacle, removals = [], notes = [], warnings = [] } = await send(request("", true));
      return {
        basis: version, heading: `Dry run: ${count(all, "change")} to configuration ${version}`, steps: changes.map(difference),
        obstacles: [obstacle, active && "this text is already active"].filter(Boolean),
        warnings: [...removals.map(removal => `This ends ${removal}`), ...notes, ...warnings,
          all > changes.length && `${all - changes.length} more changes are not listed`].filter(Boolean),
      };
    },
    command: ({ reason }) => commandLine(["config", "apply", ...(kept ? [] : ["cluster.toml"])], { kept, version: base, reason }),
    done: ({ version }) => {
      draft = null;
      return `Configuration ${version} is active on all controllers.`;
    },
  };
}

async function edit(version) {
  if (draft && !draft.kept) return tell("The editor has your changes. Apply or discard them first.");
  try {
    const base = live.overview.config_version;
    const { text = "" } = await get(`/v1/config/${version}${live.overview.quorum ? "" : "?stale=true"}`);
    draft = { text, base, kept: version, id: crypto.randomUUID() };
    redraw();
    setTimeout(() => document.querySelector("textarea")?.focus());
  } catch (error) {
    tell(error.message);
  }
}

function editor() {
  const typed = ({ target }) => {
    Object.assign(draft, { text: target.value, kept: null });
    redraw();
  };
  const [readonly, active] = [live.who.role !== "admin", live.overview.config_version];
  return h("div.stack", { key: draft.id },
    h("label.editor", h("span", "cluster.toml", draft.kept && h("span.hint", ` (version ${draft.kept})`)),
      h("textarea", { value: draft.text, oninput: typed, rows: 20, spellcheck: "false", autocapitalize: "none", readonly })),
    active !== draft.base && h("p.notice", `Version ${active} became active while this was open. Applying this text undoes its changes.`),
    h("div.actions",
      h("button", { type: "button", onclick: download }, "Download"),
      h("button", { type: "button", onclick: () => ((draft = null), redraw()) }, draft.kept ? "Close" : "Discard my changes")),
    buttons(apply({ ...draft, base: active })));
}

function download() {
  const href = URL.createObjectURL(new Blob([draft.text], { type: "application/toml" }));
  Object.assign(document.createElement("a"), { href, download: "cluster.toml" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

export function configuration() {
  const active = live.overview.config_version;
  const versions = ({ kept }) => table(["Version", "When", "Who", "Why", "Text"], Object.entries(kept).reverse(), ([version]) => version,
    ([version, { at, by, reason }]) => [
      Number(version) === active ? `${version} (active)` : version, moment(at), by, reason,
      h("button", { type: "button", "aria-label": `Open version ${version}`, onclick: () => edit(version) }, "Open"),
    ], "No text is stored.");
  return section("Configuration", active > 0 && loaded(read(`/v1/config/${active}`, { fixed: true }), versions), draft && editor());
}

const ROLES = { viewer: "viewer", proposer: "proposer", operator: "operator", admin: "admin", gateway: "gateway" };
const hex = bytes => [...new Uint8Array(bytes)].map(byte => byte.toString(16).padStart(2, "0")).join("");

function create() {
  // Like the command line, the page makes the token and sends only its hash.
  const token = `bp_${hex(crypto.getRandomValues(new Uint8Array(32)))}`;
  const nameOf = values => values.name.trim().toLowerCase();
  return {
    role: "admin", plain: true, verb: "Create a token", title: "Create a token?",
    fields: [
      { name: "name", label: "Name", hint: "(of the person or program)", required: true },
      { name: "role", label: "Role", value: "viewer", options: ROLES },
      { name: "groups", label: "Groups", hint: "(empty: all)" },
      { name: "days", label: "Lifetime in days", value: "365", type: "number", min: 1, max: 3650, required: true },
    ],
    request: async values => ({
      path: "/v1/tokens",
      body: {
        name: nameOf(values), role: values.role, groups: items(values.groups), expires: Math.round(now() + values.days * 86400000),
        hash: hex(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(token))),
      },
    }),
    command: values => commandLine(["token", "create", nameOf(values) || "NAME"], {
      role: values.role, group: items(values.groups), days: values.days,
    }),
    done: (_, values) => {
      created = { name: nameOf(values), token };
      return `The token of ${created.name} is shown under Tokens.`;
    },
  };
}

const revoke = name => ({
  role: "admin", plain: true, verb: "Revoke", about: `token ${name}`, title: `Revoke the token of ${name}?`, typed: () => name,
  effects: ["It stops working on all controllers, as does every certificate with this name. This cannot be undone."],
  barred: () => (name === live.who.name ? "You cannot revoke your own token." : null),
  request: () => ({ method: "DELETE", path: `/v1/tokens/${name}` }),
  command: () => commandLine(["token", "revoke", name]),
  done: () => `The token of ${name} is revoked.`,
});

/** Renders the list of tokens. `expiry` renders a token's expiry time. */
export function tokens(expiry) {
  if (live.who.role !== "admin") return section("Tokens", h("p.soft", "Only an admin can see, create and revoke tokens."));
  const list = all => table(["Name", "Role", "Groups", "Expires", "State"], Object.entries(all), ([name]) => name, ([name, it]) => [
    name, it.role, it.groups.join(", ") || "all", it.expires ? expiry(it.expires) : "never",
    it.revoked ? `revoked by ${it.revoked.by}` : buttons(revoke(name)),
  ], "The cluster stores no tokens. Those in the controllers' own token files are not listed.");
  return section("Tokens",
    buttons(create()),
    created && h("div.card", h("p", `Copy the token of ${created.name} now. It is not shown again after you leave this view.`),
      h("p.command", h("code.secret", created.token))),
    loaded(read("/v1/tokens"), list));
}

addEventListener("hashchange", () => (created = null));
