// Starts Chromium with an empty page. After a line on standard input, it visits a URL until that loads: again 1 s after an
// error, and after 10 s without an answer.
// usage: node visitor.mjs URL CHROMIUM OPTION...

import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";

const [url, program, ...options] = process.argv.slice(2);
const { stdio } = spawn(program, [...options, "--remote-debugging-pipe", "about:blank"], { stdio: ["ignore", 1, 2, "pipe", "pipe"] });
const callers = [];
let unread = "";
stdio[4].on("data", bytes => {
  const messages = (unread + bytes).split("\0");
  unread = messages.pop();
  for (const { id, result, method, params } of messages.map(text => JSON.parse(text))) {
    callers[id]?.(result);
    // A page sees only a TypeError. This names the network error.
    if (method === "Log.entryAdded") console.log(`browser ${Date.now()} ${params.entry.text}`);
  }
});
const call = (method, params, sessionId) =>
  new Promise(resolve => stdio[3].write(JSON.stringify({ id: callers.push(resolve) - 1, method, params, sessionId }) + "\0"));

const target = await call("Target.createTarget", { url: "about:blank" });
const { sessionId } = await call("Target.attachToTarget", { ...target, flatten: true });
await call("Log.enable", {}, sessionId);
console.log("the visitor waits");
await once(process.stdin, "data");
for (;;) {
  const page = await Promise.race([call("Page.navigate", { url }, sessionId), setTimeout(10_000)]);
  if (page && !page.errorText) break;
  if (page) await setTimeout(1000);
}
