// The database of a group: the role of each server, the lag, and what a switchover loses.

import { h } from "./dom.js";
import { count, span, stop } from "./format.js";

const limit = loss => (loss === "none" ? "no acknowledged write" : `at most the writes of the last ${span(loss.at_most_ms)}`);
const transactions = number => (number == null ? "an unknown number of transactions" : count(number, "transaction"));

export function serverWords({ role, streaming, synchronous, fork }, lag) {
  if (role === "primary") return synchronous ? "primary, synchronous" : "primary";
  if (role === "forked") return `forked, with ${transactions(fork?.transactions)} that the primary lacks`;
  if (role === "stopped") return "accepts no writes";
  if (role !== "standby") return role;
  if (!streaming) return "standby, not streaming";
  return `standby, ${lag == null ? "lag unknown" : `${lag < 1000 ? "less than 1\u00a0s" : span(lag)} behind`}`;
}

export const serverRole = (server, lag) => `${server.stale_since ? "no recent report; was " : ""}${serverWords(server, lag)}`;

/** Renders the role of a plane's server, for a group that may have no database. */
export function databaseRole({ database }, plane) {
  const server = database?.servers[plane];
  if (!server) return null;
  const well = !server.stale_since && (server.role === "primary" || (server.role === "standby" && database.guarantee));
  return h("span.small.sample", { class: well ? "soft" : "wrong" }, `${database.name}: ${serverRole(server, database.lag_ms)}`);
}

/** Says what a failover would lose now, or why that has no limit. */
export function guaranteeWords({ guarantee, no_guarantee: why, order, stores = [] }) {
  if (guarantee && stores.length > 0) return `A failover loses ${stores.map(it => `of ${it.name} ${limit(it.max_loss)}`).join(", and ")}.`;
  if (guarantee) return `A failover loses ${limit(guarantee)}.`;
  return stop(order?.kind === "maintenance" ? `It does not fail over: ${why}` : `A failover could lose more than allowed: ${why}`);
}

/** Renders the note of a server, and the problems that its agent has found. */
export const serverNotes = ({ note, concerns = [] }) => [
  note && h("p", note),
  concerns.map(({ kind, text, advice }) => h("p", { class: kind !== "warning" && "wrong" }, stop(advice ? `${text}; ${advice}` : text))),
];

/** The figure for the writes that a switchover has lost, as far as that is known. */
export function lossFigure({ data }) {
  const label = "Data lost";
  if (!data) return null;
  const counts = data.stores ? Object.values(data.stores).map(it => it.lost) : [data.transactions];
  // Once the old plane has returned, its count replaces the bound.
  if (counts.every(it => it === 0)) return { label, value: "none", note: "as counted on the old plane" };
  if (!data.stores && data.transactions) {
    return { label, value: count(data.transactions, "transaction"), note: "as counted on the old primary", tone: "warn" };
  }
  if (!data.bound) return { label, value: "unknown", note: "it has no known bound", tone: "warn" };
  if (data.bound === "none") return { label, value: "none", note: "of the acknowledged writes" };
  return { label, value: `up to ${span(data.bound.at_most_ms)}`, note: "of the last writes", tone: "warn" };
}

function storeLossWords([name, { engine, bound, lost, saved }]) {
  if (lost == null) return `Of ${name}, ${bound ? `it lost ${limit(bound)}` : "the loss has no known bound"}.`;
  const own = count(lost, engine === "files" ? "file" : "transaction");
  return `Of ${name}, only the old plane had ${own}${saved ? `, saved on its host in ${saved}` : ""}.`;
}

/** Says where the lost writes are, and who has accepted their loss. */
export function lossWords({ data, accepted_loss: accepted, accepted_by: by }) {
  const { transactions: exact, saved, stores } = data ?? {};
  return [
    ...Object.entries(stores ?? {}).map(storeLossWords),
    !stores && exact === 0 && "The new primary has every transaction of the old one.",
    !stores && exact > 0 && `Only the old primary had ${transactions(exact)}${saved ? `, saved on its host in ${saved}` : ""}.`,
    accepted && `${by ?? "An operator"} accepted ${accepted === "any" ? "any loss" : `a loss of up to ${accepted}`}.`,
  ].filter(Boolean).join(" ");
}
