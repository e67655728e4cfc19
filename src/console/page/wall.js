// The view for a wall display: the picture in large type, and no controls.

import { h } from "./dom.js";
import { localClock } from "./format.js";
import { headline, totals } from "./headline.js";
import { isCurrent, isLive, live } from "./live.js";
import { picture } from "./picture.js";

/** The number of groups that fit on a 16:9 screen below a headline of two lines. */
const ROWS = 4;

export function wallView() {
  const trouble = isLive() ? "No quorum: nothing can be switched from here" : "Not live: the controller does not answer";
  const [tone, , words] = isCurrent() ? headline() : ["wrong", "down", trouble];
  return h("main.wall",
    h("h1", { "data-tone": tone, tabindex: "-1", "aria-live": "polite" }, words),
    picture({ brief: true, limit: ROWS }),
    h("p.foot",
      h("span", isCurrent() ? totals(tone === "fine") : "The routes are the last known ones."),
      h("a", { href: "#/" }, `${live.overview.cluster} `, localClock(live.tick.now))));
}
