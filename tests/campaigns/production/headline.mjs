// Prints the console's headline, `[tone, shape, sentence]`, for each overview of the JSON list on standard input.
// usage: node headline.mjs PAGE_DIRECTORY

import { readFileSync } from "node:fs";

// Modules of the page add listeners when they load. Nothing is drawn here.
Object.assign(globalThis, { document: new EventTarget(), addEventListener() {}, matchMedia: () => new EventTarget() });
Object.assign(globalThis, { window: globalThis, location: { hash: "" } });
const { live } = await import(`${process.argv[2]}/live.js`);
const { headline } = await import(`${process.argv[2]}/headline.js`);

console.log(JSON.stringify(JSON.parse(readFileSync(0, "utf8")).map(overview => {
  Object.assign(live, { overview, heard: performance.now() });
  return headline();
})));
