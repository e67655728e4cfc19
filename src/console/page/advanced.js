// The view of everything that a site with two planes and a regular drill can do without.

import { h } from "./dom.js";
import { icon } from "./icons.js";
import { heading } from "./parts.js";
import { advancedPractice } from "./practice.js";
import { dependenciesSection, siteDrillResults, siteDrills } from "./standby.js";

const door = (view, name, purpose) => h("div.card.door", icon(view), h("h2", h("a", { href: `#/${view}` }, name)), h("p.soft", purpose));

export function advancedView() {
  const ofPlanes = siteDrills().data;
  return [
    heading("Advanced"),
    h("div.cards",
      door("audit", "Audit", "Find out who did what, and when."),
      door("wall", "Wall view", "Show the picture on a large screen, without controls.")),
    advancedPractice(),
    ofPlanes && [siteDrillResults(ofPlanes), dependenciesSection()],
  ];
}
