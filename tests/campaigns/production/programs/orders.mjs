import { setTimeout } from "node:timers/promises";

for (;; await setTimeout(500)) {
  const began = Date.now(), options = { method: "POST", body: "node", signal: AbortSignal.timeout(3000) };
  const result = await fetch(process.argv[2], options).then(it => it.text().then(() => it.status)).catch(error => error.name);
  console.log(`order ${began} ${Date.now()} ${result}`);
}
