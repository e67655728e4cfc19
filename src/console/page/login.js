// The login. The token is exchanged for a session, and the browser does not keep it.

import { get, send } from "./api.js";
import { tell } from "./confirm.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";
import { endsLogin, leave, live, loggedIn, loggedOut, redraw } from "./live.js";
import { prose } from "./parts.js";
import {
  finishLogin, forgetPasses, goToProvider, isBackFromProvider, loadOffer, makeStop, planTrip, refreshPasses, sso, takeTrip, travel,
  tripNotice,
} from "./sso.js";

/** The way of logging in that is under way: "token", "sso" or null. */
let busy = null;

async function attempt(way, work) {
  busy = way;
  live.refusal = "";
  redraw();
  try {
    await work();
  } catch (error) {
    loggedOut(error.message);
  }
  busy = null;
  redraw();
}

/** Completes a new login. A single sign-on login first goes to the other controllers. */
async function enter(who) {
  const trip = who.sso && await planTrip();
  if (trip && travel(trip)) return;
  admit(who);
  if (trip && tripNotice(trip)) tell(tripNotice(trip));
}

function admit(who) {
  loggedIn(who);
  refreshPasses();
}

const logIn = body => attempt("token", async () => enter(await send({ path: "/v1/login", body, patience: 8000 })));

/**
 * Logs in with the provider's answer, the code of a login link or a pass, or else with the cookie.
 * Codes and passes are in the URL fragment, which browsers send to no server.
 */
export async function start() {
  const code = /^#login=(\w+)/.exec(location.hash)?.[1];
  if (code) history.replaceState(null, "", "/#/");
  const trip = takeTrip();
  await loadOffer();
  if (code || isBackFromProvider()) {
    await (code ? logIn({ code }) : attempt("sso", async () => enter(await finishLogin())));
    // Without a refusal, the login has succeeded, and the page may be on its way to another controller.
    if (!live.refusal) return;
  }
  if (trip) {
    const error = await makeStop(trip);
    if (travel(trip)) return;
    live.refusal = error?.message ?? "";
    if (tripNotice(trip)) tell(tripNotice(trip));
  }
  try {
    const who = await get("/v1/login");
    if (who) admit(who);
    else loggedOut(live.refusal);
  } catch (error) {
    // Why the link or the pass was refused matters more than the end of an older login.
    loggedOut(live.refusal || (error.status === 401 ? `You were logged out: ${error.detail}.` : error.message));
  }
}

/**
 * Checks the login again, which also renews a viewer's cookie and the passes. Another tab may have
 * logged out, or logged in as somebody else.
 */
export async function renew() {
  if (!live.who || live.leaving || document.hidden) return;
  try {
    const who = await get("/v1/login");
    if (who) admit(who);
    else loggedOut("Your login has ended. Log in again.");
  } catch (error) {
    endsLogin(error);
  }
}

/** Ends this login at every controller. With `everywhere`, ends all single sign-on logins of the person. */
export async function logOut(everywhere) {
  try {
    await leave(async () => {
      if (everywhere) await send({ path: "/v1/logout/everywhere" });
      await send({ path: "/v1/logout", patience: 8000 });
    });
  } catch (error) {
    return tell(`You are still logged in. ${error.message} Try again, or open another controller and log out there.`);
  }
  forgetPasses();
}

export function loginView() {
  const submit = event => {
    event.preventDefault();
    if (!busy) logIn({ token: event.target.elements.token.value });
  };
  const { provider } = sso;
  return h("main.login", h("form.card", { onsubmit: submit },
    h("p.brand", icon("logo")),
    h("h1", { tabindex: "-1" }, "Log in to Biplane"),
    live.refusal && h("p.notice", { role: "alert" }, prose(live.refusal)),
    provider && [
      h("div.actions", h("button.main", { type: "button", autofocus: true, onclick: () => busy || attempt("sso", goToProvider) },
        busy === "sso" ? "Logging in…" : "Log in with single sign-on")),
      h("p.small.soft", `This opens ${provider}. If that is down, use a token.`),
    ],
    h("label", h("span", "API token"),
      h("input", { name: "token", type: "password", autocomplete: "current-password", required: true, autofocus: !provider })),
    h("div.actions", h("button", { type: "submit", class: !provider && "main" },
      busy === "token" ? "Logging in…" : provider ? "Log in with the token" : "Log in")),
    h("p.small.soft", "Or run ", h("code", "biplane console"), " and open the link that it prints.")));
}
