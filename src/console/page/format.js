// Numbers, times and commands as text. People see times in their browser's time zone, which is always named.

import { h } from "./dom.js";

const iso = ms => new Date(ms).toISOString();

/** `2026-03-01`, in UTC. */
export const day = ms => iso(ms).slice(0, 10);
/** `03:14:07`, in UTC. */
export const clock = ms => iso(ms).slice(11, 19);
/** `03:14:07.215`, in UTC. */
export const exact = ms => iso(ms).slice(11, 23);

/** Shifts a time so that the functions for UTC give the local date and time of day. */
const shifted = ms => ms - new Date(ms).getTimezoneOffset() * 60000;
const ZONES = new Intl.DateTimeFormat(undefined, { timeZoneName: "short" });

/** The name of the local time zone at that time: `CET`, `GMT+1`. */
export const zone = ms => ZONES.formatToParts(ms).find(it => it.type === "timeZoneName").value;
/** `2026-03-01`, in the local time zone. */
export const localDay = ms => day(shifted(ms));

/** A local time, with UTC on hover. It is an element, and becomes its plain text inside a string. */
function local(ms, text) {
  const words = `${text} ${zone(ms)}`;
  return Object.assign(h("time", { datetime: iso(ms), title: `${day(ms)} ${exact(ms)} UTC` }, words), { toString: () => words });
}

/** `04:14:07 CET`. */
export const localClock = ms => local(ms, clock(shifted(ms)));
/** `04:14:07.215 CET`. */
export const localExact = ms => local(ms, exact(shifted(ms)));
/** `2026-03-01 04:14:07 CET`. */
export const moment = ms => local(ms, `${localDay(ms)} ${clock(shifted(ms))}`);

/** A duration in its largest units: `215 ms`, `3.4 s`, `13 min 37 s`, `9 days`. */
export function span(ms) {
  const s = Math.floor(ms / 1000);
  const two = (large, unit, small, smaller) => `${large} ${unit}${small ? ` ${small} ${smaller}` : ""}`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (s < 60) return `${Math.floor(ms / 100) / 10} s`;
  if (s < 3600) return two(Math.floor(s / 60), "min", s % 60, "s");
  if (s < 172800) return two(Math.floor(s / 3600), "h", Math.floor(s / 60) % 60, "min");
  return count(Math.floor(s / 86400), "day");
}

/** Renders text in which no line ends between a number and its unit. */
export const keepUnits = text => text.split(/(\b\d[\d.,]* (?:%|(?:ms|s|min|h|days?|[kMG]i?B)\b))/).map((piece, place) => (
  place % 2 ? h("span.unbroken", piece) : piece));

/** Formats a duration in whole seconds, for text that is redrawn every second. */
export const seconds = ms => (ms < 1000 ? "0 s" : span(Math.floor(ms / 1000) * 1000));

/** `1 group`, `10,000 groups`. */
export const count = (number, one, many = `${one}s`) => `${number.toLocaleString("en")} ${number === 1 ? one : many}`;

/** Ends a clause with a full stop. Its first word may be a name, so its case stays. */
export const stop = text => (/[.?!]$/.test(text) ? text : `${text}.`);

const UNITS = { ms: 1, s: 1000, m: 60000, min: 60000, h: 3600000, d: 86400000 };

/** Milliseconds of a time such as `30m`; undefined for an empty text. Throws if it is not a time. */
export function parseSpan(text, label) {
  if (!text.trim()) return undefined;
  const parts = [...text.toLowerCase().matchAll(/\s*(\d{1,9})\s*(ms|s|min|m|h|d)\s*/gy)];
  if (parts.reduce((length, [part]) => length + part.length, 0) !== text.length) {
    throw new Error(`${label}: "${text}" is not a time. Write whole numbers with units, such as 30s, 10m or 1h30m.`);
  }
  return parts.reduce((sum, [, number, unit]) => sum + number * UNITS[unit], 0);
}

/** Formats milliseconds as a duration for the command line, such as `30m`. */
export function spanWord(ms) {
  const unit = ["h", "m", "s", "ms"].find(name => ms % UNITS[name] === 0);
  return `${ms / UNITS[unit]}${unit}`;
}

/** The items of a list that is separated by commas or blanks. */
export const items = text => text.toLowerCase().split(/[\s,]+/).filter(Boolean);

const quote = word => (/^[\w.,:=@%/+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** A command line that a POSIX shell reads as these words. An option is left out if its value is empty or false. */
export function commandLine(words, options = {}) {
  const flags = Object.entries(options).flatMap(([name, values]) => [values].flat().flatMap(value => {
    if (value === true) return [`--${name}`];
    if (!value) return [];
    return String(value).startsWith("-") ? [`--${name}=${value}`] : [`--${name}`, String(value)];
  }));
  return ["biplane", ...words, ...flags].map(quote).join(" ");
}
