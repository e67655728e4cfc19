// Single sign-on, and how a login gets to the other controllers.
//
// A session belongs to one origin, and browsers block cookies in requests to other sites. So after a single sign-on login, the
// browser makes a trip: it opens each other console for a moment, with a one-time pass in the URL fragment. A trip has:
//   stops   [{ name, pass }] of the controllers that are left, beginning with the one whose page is open
//   home    the controller to return to; without it, the trip ends at its last stop
//   view    the fragment to show at the end
//   missed  the controllers at which that failed

import { get, send } from "./api.js";

/** A console that does not answer within this many milliseconds is left out of a trip. */
const PATIENCE = 2500;
/** The key in sessionStorage of the view from which the person went to the provider. */
const VIEW = "view";

/** The provider's host and the origin of each console, if the controller offers single sign-on. */
export const sso = { provider: null, consoles: new Map() };
/** A pass for each controller, fetched in advance: this controller may be dead when a link needs one. */
let passes = {};

/** Whether a name is that of a single sign-on login. */
export const isPerson = name => /-sso-[0-9a-f]{12}$/.test(name);

export async function loadOffer() {
  const offer = await get("/v1/login/oidc").catch(() => null);
  if (offer) Object.assign(sso, { provider: offer.provider, consoles: new Map(Object.entries(offer.consoles)) });
}

const post = (path, body) => send({ path, body, patience: 25000 });
const currentView = () => (location.hash.startsWith("#/") ? location.hash : "#/");

export async function goToProvider() {
  const { url } = await post("/v1/login/oidc");
  sessionStorage.setItem(VIEW, currentView());
  location.assign(url);
}

export const isBackFromProvider = () => location.pathname === "/login/callback";

/** Finishes the login with the provider's answer in the URL, and returns who is logged in. */
export async function finishLogin() {
  const [answer, view] = [new URLSearchParams(location.search), sessionStorage.getItem(VIEW)];
  sessionStorage.removeItem(VIEW);
  history.replaceState(null, "", `/${view ?? "#/"}`);
  if (answer.has("code")) return post("/v1/login/oidc/finish", { code: answer.get("code"), state: answer.get("state") ?? "" });
  // Anybody can write such a URL, so quote it only if this tab has begun a login.
  const said = view && (answer.get("error_description") ?? answer.get("error"));
  throw new Error(`The identity provider did not log you in${said ? `: ${said.slice(0, 300)}` : "."}`);
}

export async function refreshPasses() {
  passes = await send({ path: "/v1/login/passes", patience: PATIENCE }).catch(() => passes);
}

export function forgetPasses() {
  passes = {};
}

const tripUrl = (origin, trip) => `${origin}/#trip=${encodeURIComponent(JSON.stringify(trip))}`;

/** Opens another controller's console with a pass instead of following the link. The link itself holds no secret. */
export function followWithPass(event, name) {
  const { origin } = event.currentTarget;
  if (!passes[name] || origin === location.origin || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  location.assign(tripUrl(origin, { stops: [{ name, pass: passes[name] }], view: currentView() }));
}

const answers = name => fetch(`${sso.consoles.get(name)}/healthz`, { credentials: "omit", signal: AbortSignal.timeout(PATIENCE) })
  .then(answer => answer.ok, () => false);

/** Plans a trip to the consoles that answer. It has no stops if this page is not one of the known consoles. */
export async function planTrip() {
  const names = [...sso.consoles.keys()];
  const home = names.find(name => sso.consoles.get(name) === location.origin);
  const others = home ? names.filter(name => sso.consoles.get(name) !== location.origin) : [];
  const [up] = await Promise.all([Promise.all(others.map(answers)), others.length && refreshPasses()]);
  const reached = others.filter((name, place) => up[place] && passes[name]);
  const stops = reached.map(name => ({ name, pass: passes[name] }));
  return { stops, home, view: currentView(), missed: others.filter(name => !reached.includes(name)) };
}

/** Leaves for the next stop, or for home. Returns false if the trip ends on this page. */
export function travel(trip) {
  const next = trip.stops[0]?.name ?? trip.home;
  if (!sso.consoles.has(next) || sso.consoles.get(next) === location.origin) return false;
  location.replace(tripUrl(sso.consoles.get(next), trip));
  return true;
}

/** Removes a trip from the URL and returns it, if there is one. */
export function takeTrip() {
  if (!location.hash.startsWith("#trip=")) return null;
  let trip = null;
  try {
    const { stops, home, view, missed = [] } = JSON.parse(decodeURIComponent(location.hash.slice("#trip=".length)));
    trip = { stops: [...stops].filter(Boolean), home, missed: [...missed], view: view.startsWith("#/") ? view : "#/" };
  } catch {
    // A damaged link opens the first view.
  }
  history.replaceState(null, "", `/${trip?.view ?? "#/"}`);
  return trip;
}

/** Uses the pass for this controller. Returns the error, if any. */
export async function makeStop(trip) {
  const stop = trip.stops.shift();
  try {
    if (stop) await post("/v1/login/passes/redeem", { pass: stop.pass });
  } catch (error) {
    trip.missed.push(stop.name);
    return error;
  }
}

/** Says which controllers a finished trip has missed, if any. */
export function tripNotice({ home, missed }) {
  const names = missed.filter(name => sso.consoles.has(name));
  if (!home || !names.length) return "";
  const which = `${names.length > 1 ? "controllers" : "controller"} ${names.join(", ")}`;
  return `Your login did not get to ${which}. The links in the Cluster view carry it there later.`;
}
