// Requests to the controller that served this page. The browser adds the login's cookie, and this module its key.

import { stop } from "./format.js";

/** An error response of the controller. `status` is 0 if there was no response. */
export class Problem extends Error {
  constructor(status, { detail, next, reasons }) {
    // Remove the JSON parser's position and advice about API paths, which mean nothing to a console user.
    const what = detail.replace(/ at line 1 column \d+/, "");
    const { kind, fields } = reasons?.next ?? {};
    const hint = kind === "advice_closest_name" ? `did you mean \`${fields.meant}\`?` : kind !== "advice_list" && next;
    super(hint ? `${stop(what)} Next: ${stop(hint)}` : stop(what));
    Object.assign(this, { status, detail, reason: reasons?.detail });
  }
}

/** The header with a login's key, and its place in localStorage. Other ports of this host get the cookie, but not the key. */
const KEY = "Biplane-Session-Key";

async function fetchWithKey(path, options) {
  const key = localStorage.getItem(KEY);
  const answer = await fetch(path, { ...options, headers: { ...options.headers, ...(key && { [KEY]: key }) } });
  if (answer.headers.has(KEY)) localStorage.setItem(KEY, answer.headers.get(KEY));
  return answer;
}

/** Throws a `Problem` if the response is an error. */
export async function check(answer) {
  if (answer.ok) return answer;
  const said = await answer.json().catch(() => null);
  throw new Problem(answer.status, said?.detail ? said : { detail: `The controller answered with status ${answer.status}` });
}

/** One AbortController for each read and dry run that has no answer yet. */
const reading = new Set();

/** Cancels the requests that change nothing. */
export function cancelReads() {
  for (const request of reading) request.abort();
}

/** Sends a request and returns its JSON. `match` is the entity tag that must still hold, `key` the idempotency key. */
export async function send({ method = "POST", path, body, match, key, patience = 35000 }) {
  const headers = {};
  if (body) headers["Content-Type"] = "application/json";
  if (match) headers["If-Match"] = `"${match}"`;
  if (key) headers["Idempotency-Key"] = key;
  const request = new AbortController();
  const timer = setTimeout(() => request.abort(), patience);
  if (method === "GET" || body?.dry_run) reading.add(request);
  try {
    const options = { method, headers, body: body && JSON.stringify(body), signal: request.signal };
    const answer = await check(await fetchWithKey(path, options));
    return answer.status === 204 ? null : await answer.json();
  } catch (error) {
    throw error instanceof Problem ? error : new Problem(0, { detail: "The controller did not answer" });
  } finally {
    clearTimeout(timer);
    reading.delete(request);
  }
}

export const get = path => send({ method: "GET", path, patience: 8000 });

/** Appends query parameters to a path, omitting empty ones. */
export function query(path, parameters) {
  const given = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
  return given ? `${path}${path.includes("?") ? "&" : "?"}${given}` : path;
}

/**
 * Calls `take(name, data)` for each server-sent event, until the stream ends. Unlike EventSource,
 * this function reports why the server refused the stream.
 */
export async function stream(path, signal, take) {
  const answer = await check(await fetchWithKey(path, { signal }));
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const events = (rest + piece.value).split("\n\n");
    rest = events.pop();
    for (const event of events) {
      const [, name, data] = /^event: (\w+)\ndata: (.*)$/s.exec(event) ?? [];
      if (name) take(name, JSON.parse(data));
    }
  }
}
