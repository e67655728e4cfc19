// The page's data and its age. A stream delivers the overview; views read other data on demand.

import { cancelReads, get, query, stream } from "./api.js";

/** The controller ticks every second. After this many milliseconds without a tick, the page is not live. */
const LATE = 3000;
/** A silent stream is opened again after this many milliseconds. */
const SILENT = 6000;
/** Shortest time between two reads of one path, in milliseconds. */
const READ_GAP = 500;

export const live = {
  /** The answer of `whoami`; null after a logout, undefined while that is not known. */
  who: undefined,
  /** Whether a logout request is in flight. */
  leaving: false,
  /** The overview, of the selected team if there is one. */
  overview: null,
  /** The selected team; empty for all groups. */
  team: "",
  tick: null,
  /** The number of overviews received so far. */
  changes: 0,
  /** When the last tick arrived, by `performance.now`. */
  heard: -Infinity,
  /** Why the stream or the login was refused. */
  refusal: "",
};

let draw = () => {};
let drawing = false;

export function onRedraw(listener) {
  draw = listener;
}

/** Schedules a redraw. All calls before the next microtask share one redraw. */
export function redraw() {
  if (drawing) return;
  drawing = true;
  queueMicrotask(() => {
    drawing = false;
    used = new Set();
    draw();
    for (const path of reads.keys()) if (!used.has(path)) reads.delete(path);
  });
}

export const silence = () => performance.now() - live.heard;
export const isLive = () => silence() < LATE;
/** Whether the page is live and its controller has a quorum, so that the data is current. */
export const isCurrent = () => isLive() && live.overview.quorum;
/** Returns the time by the controller's clock, which may differ from the browser's. */
export const now = () => live.tick.now + silence();

/** Whether the user may act only on some groups. */
export const isLimited = () => live.who.groups.length > 0 || !!live.who.teams;

export function loggedIn(who) {
  const team = who.name === live.who?.name ? live.team : who.teams?.length === 1 ? who.teams[0] : "";
  Object.assign(live, { who, team, refusal: "" });
  follow();
  redraw();
}

export function loggedOut(why = "") {
  Object.assign(live, { who: null, overview: null, heard: -Infinity, refusal: why });
  newest = part = null;
  connection?.abort();
  redraw();
}

/**
 * Suspends all reads while `work` logs out. A read that the browser sends after the logout has no
 * cookie, and would count as a failed login.
 */
export async function leave(work) {
  live.leaving = true;
  cancelReads();
  connection?.abort();
  redraw();
  try {
    await work();
    loggedOut();
  } finally {
    live.leaving = false;
    follow();
    redraw();
  }
}

/** Whether this error ends the login. If so, the login form is shown. */
export function endsLogin(error) {
  if (error.status !== 401 && error.status !== 429) return false;
  const expired = [error.reason, error.reason?.fields?.why].some(it => it?.kind === "no_credentials");
  if (live.who) loggedOut(expired ? "Your login has ended. Log in again." : `You were logged out: ${error.detail}.`);
  return true;
}

/** The last overview of all groups, with its tick. */
let newest = null;
/** The selected team's part of an overview: `{ of, team, overview }`. */
let part = null;
let fetchingPart = false;

export function selectTeam(team) {
  live.team = team;
  show();
}

/** Returns the selected team, unless it has no group any more. The wall shows all groups. */
export const shownTeam = () => (location.hash !== "#/wall" && newest?.overview.teams?.includes(live.team) ? live.team : "");

/** Shows the newest overview. A team's part is fetched first, because the stream's short lists may lack its groups. */
async function show() {
  const [shown, team] = [newest, shownTeam()];
  if (!shown || !live.who || live.leaving || fetchingPart) return;
  if (team && (part?.of !== shown.overview || part.team !== team)) {
    fetchingPart = true;
    const overview = await get(query("/v1/overview", { team, stale: true })).catch(error => void endsLogin(error));
    fetchingPart = false;
    if (!overview || !live.who) return;
    part = { of: shown.overview, team, overview };
  }
  const overview = team ? part.overview : shown.overview;
  if (isLimited() && live.overview && overview.config_version !== live.overview.config_version) {
    // The groups of a team, and their names, come from the configuration.
    get("/v1/whoami").then(who => live.who && loggedIn(who), endsLogin);
  }
  live.changes += overview === live.overview ? 0 : 1;
  Object.assign(live, { overview, tick: shown.tick, heard: shown.heard, refusal: "" });
  redraw();
  if (shown !== newest || team !== shownTeam()) show();
}

window.addEventListener("hashchange", show);

let connection = null;

/**
 * Keeps the stream open while a user is logged in and the tab is visible. Hidden tabs do not
 * stream, because browsers allow only six connections to one server.
 */
async function follow() {
  if (connection || !live.who || live.leaving || document.hidden) return;
  const own = (connection = new AbortController());
  let watchdog = setTimeout(() => own.abort(), SILENT);
  let overview = null;
  try {
    await stream("/v1/overview/watch", own.signal, (name, data) => {
      if (name === "overview") overview = data;
      if (name !== "tick" || own.signal.aborted) return;
      clearTimeout(watchdog);
      watchdog = setTimeout(() => own.abort(), SILENT);
      newest = { overview, tick: data, heard: performance.now() };
      show();
    });
  } catch (error) {
    if (error.status && !endsLogin(error)) live.refusal = error.message;
  }
  clearTimeout(watchdog);
  connection = null;
  redraw();
  setTimeout(follow, overview ? 100 : 1000);
}

document.addEventListener("visibilitychange", () => {
  if (document.hidden) connection?.abort();
  else follow();
  redraw();
});

const reads = new Map();
let used = new Set();

/**
 * Returns the last response for a path, as `{ data, error }`; both are undefined at first. Call
 * this function while drawing. The path is fetched again after each change of the overview, unless
 * `fixed` is set, and at least every `every` milliseconds.
 */
export function read(path, { every = Infinity, fixed = false } = {}) {
  used.add(path);
  if (!reads.has(path)) reads.set(path, { at: -Infinity });
  const entry = reads.get(path);
  const age = performance.now() - entry.at;
  const outdated = !entry.data || (!fixed && entry.changes !== live.changes) || age > every;
  if (!entry.busy && isLive() && (entry.error ? age > LATE : outdated && age > READ_GAP)) refresh(path, entry);
  return entry;
}

async function refresh(path, entry) {
  Object.assign(entry, { busy: true, began: performance.now(), changes: live.changes });
  try {
    Object.assign(entry, { data: await get(query(path, { stale: !live.overview.quorum })), error: undefined });
  } catch (error) {
    if (!endsLogin(error)) entry.error = error;
  }
  Object.assign(entry, { busy: false, at: performance.now() });
  redraw();
  setTimeout(redraw, READ_GAP + 10);
}

/** Whether the view shows a response whose refresh has failed or is overdue. */
export function showsOldAnswer() {
  return [...used].map(path => reads.get(path)).some(it => it.data && (it.error || (it.busy && performance.now() - it.began > LATE)));
}
