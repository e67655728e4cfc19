// The view for a wall display: the picture in large type, and no controls.

import { h } from "./dom.js";
import { localClock } from "./format.js";
import { headline, totals } from "./headline.js";
import { isCurrent, isLive, live } from "./live.js";
import { picture } from "./picture.js";

/** The number of groups that fit on a 16:9 screen below a headline of two lines. */
const ROWS = 4;

/** The sizes of type to try, as shares of the full size. The smallest has room for the longest names. */
const SCALES = Array.from({ length: 17 }, (_, step) => 1 - step / 20);

/** For a wall that was fitted: its words and the size of the window at that time. */
const fitted = new WeakMap();

/** Gives the wall the largest type in which it fits the screen and cuts no word. That depends on the names and the font. */
function fit() {
  const wall = document.querySelector(".wall");
  // All digits have one width, so the clock causes no new fitting.
  const contents = [innerWidth, innerHeight, wall?.textContent.replace(/\d/g, "0")].join();
  if (!wall || fitted.get(wall) === contents) return;
  fitted.set(wall, contents);
  const boxes = [...wall.querySelectorAll("h1, p, ul, li, a, b, span:not(.unseen), .members")];
  for (const scale of SCALES) {
    wall.style.setProperty("--scale", scale);
    if (wall.offsetHeight <= innerHeight && boxes.every(it => it.scrollWidth <= it.clientWidth + 1)) return;
  }
}

addEventListener("resize", fit);

export function wallView() {
  queueMicrotask(fit);
  const trouble = isLive() ? "No quorum: nothing can be switched from here" : "Not live: the controller does not answer";
  const [tone, , words] = isCurrent() ? headline() : ["wrong", "down", trouble];
  return h("main.wall",
    h("h1", { "data-tone": tone, tabindex: "-1", "aria-live": "polite" }, words),
    picture({ brief: true, limit: ROWS }),
    h("p.foot",
      (isCurrent() ? totals(tone === "fine") : ["The routes are the last known ones."]).map(words => h("span", words)),
      h("a", { href: "#/" }, `${live.overview.cluster} `, localClock(live.tick.now))));
}
