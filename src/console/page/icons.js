// The marks of states, and the icons of things. All are decoration: each has a word beside it.

import { h } from "./dom.js";

const DISC = "M8 .5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 1 0 0-15";

/** The stroke of each mark, and the filled shape behind it. The shapes differ, so that no state depends on its colour. */
const MARKS = {
  up: ["M4.8 8.3l2.2 2.3l4.2-5", DISC],
  done: ["M4.8 8.3l2.2 2.3l4.2-5", DISC],
  down: ["M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6", "M3 1h10q2 0 2 2v10q0 2-2 2H3q-2 0-2-2V3q0-2 2-2"],
  warn: ["M8 6v3.4M8 12.3v.1", "M6.9 1.4q1.1-1.5 2.2 0l6.6 11.8q.7 1.8-1.1 1.8H1.4q-1.8 0-1.1-1.8z"],
  unknown: ["M8 1.2a6.8 6.8 0 1 0 0 13.6a6.8 6.8 0 1 0 0-13.6M6.2 6.4a1.8 1.8 0 1 1 1.8 2v.4M8 11.4v.1"],
  idle: ["M8 1.2a6.8 6.8 0 1 0 0 13.6a6.8 6.8 0 1 0 0-13.6M5 8h6"],
  dot: ["", "M8 4a4 4 0 1 0 0 8a4 4 0 1 0 0-8"],
  wait: ["M8 2a6 6 0 1 1-6 6"],
  right: ["M1 8h14M10 3l5 5-5 5"],
  left: ["M15 8H1M6 3L1 8l5 5"],
};

export function sign(shape) {
  const [stroke, filled] = MARKS[shape] ?? MARKS.unknown;
  return h("svg.sign", { viewBox: "0 0 16 16", "aria-hidden": "true", "data-shape": shape },
    filled && h("path.filled", { d: filled }), stroke && h("path", { d: stroke }));
}

const ICONS = {
  logo: "M2 7h20M2 17h20M8 7v10M16 7v10",
  now: "M2 12h4l3-8l6 16l3-8h4",
  groups: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
  practice: "M5 21V4M5 5h14l-3 4l3 4H5",
  history: "M12 3a9 9 0 1 0 0 18a9 9 0 1 0 0-18M12 7v5l3.5 2",
  audit: "M6 3h9l4 4v14H6zM9.5 11h6M9.5 16h6",
  cluster: "M9 3h6v6H9zM2 15h6v6H2zM16 15h6v6h-6zM12 9v3M5 15v-3h14v3",
  advanced: "M3 7h10M17 7h4M15 4v6M3 17h4M11 17h10M9 14v6",
  wall: "M3 4h18v12H3zM8 20h8M12 16v4",
  users: "M9 4a3.5 3.5 0 1 0 0 7a3.5 3.5 0 1 0 0-7M2 20a7 6 0 0 1 14 0M16 4.5a3.5 3.5 0 0 1 0 6M19 15q3 1.5 3 5",
  dns: "M12 3a9 9 0 1 0 0 18a9 9 0 1 0 0-18M3 12h18M12 3q-8 9 0 18M12 3q8 9 0 18",
  gateway: "M12 3v8M12 11l-7 8M12 11l7 8M5 14v5h5M19 14v5h-5",
  plane: "M3 4h18v7H3zM3 13h18v7H3zM7 7.5h.1M7 16.5h.1",
  database: "M4 6a8 3 0 1 0 16 0a8 3 0 1 0-16 0v12a8 3 0 0 0 16 0V6M4 12a8 3 0 0 0 16 0",
};

export const icon = name => h("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" }, h("path", { d: ICONS[name] }));
