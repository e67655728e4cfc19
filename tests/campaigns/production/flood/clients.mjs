// clients.mjs flood|users GATEWAY SECONDS ADDRESS...: visits a gateway from these addresses, and prints its counts as JSON.
import http2 from "node:http2";
import https from "node:https";
import { setTimeout as pause } from "node:timers/promises";
import tls from "node:tls";

const [role, host, seconds, ...addresses] = process.argv.slice(2);
const NAME = "www.example.com";
/** Each kind of attack lasts this many milliseconds, and overlaps with the one before it. */
const WAVE = 8000;
const end = Date.now() + seconds * 1000;
const counts = {};
const count = what => (counts[what] = (counts[what] ?? 0) + 1);
const upload = Buffer.alloc(300_000);
const ignore = () => {};
const secureContext = tls.createSecureContext();

const connect = protocol =>
  tls.connect({ host, port: 443, servername: NAME, localAddress: addresses[0], ALPNProtocols: [protocol], secureContext }).on("error", ignore);

function http1(text) {
  const socket = connect("http/1.1");
  socket.once("secureConnect", () => socket.pause().write(text));
  return socket;
}

/** Sends 100 requests on one connection, and reads no response. */
function streams(headers, body) {
  const socket = connect("h2");
  socket.once("secureConnect", () => {
    const session = http2.connect(`https://${NAME}`, { createConnection: () => socket, maxSessionMemory: 4000 }).on("error", ignore);
    for (let stream = 0; stream < 100; stream++) {
      session.request(headers).on("error", ignore).on("response", head => count(head[":status"])).end(body);
    }
  });
  return socket;
}

const head = (line, rest) => `${line} HTTP/1.1\r\nhost: ${NAME}\r\n${rest}`;
/** Each kind of attack: its number of connections, and how one is opened. */
const ATTACKS = [
  [3000, () => connect("http/1.1")],
  [15, () => streams({ ":method": "POST", ":path": "/" }, upload)],
  [400, () => http1(head("GET /large", "\r\n"))],
  [1500, () => http1(head("GET /", `cookie: ${"x".repeat(60_000)}`))],
  [20, () => streams({ ":path": "/large" })],
  [1000, () => http1(head("POST /", `content-length: 999999\r\n\r\n${"x".repeat(100_000)}`))],
  [40, () => streams({ ":path": "/slow", cookie: "x".repeat(8000) })],
];

async function flood() {
  let earlier = [];
  for (let wave = 0; Date.now() < end; wave++) {
    const [[connections, open], sockets, over] = [ATTACKS[wave % ATTACKS.length], [], pause(WAVE)];
    while (sockets.length < connections) {
      sockets.push(open());
      count("connections");
      if (sockets.length % 25 === 0) await pause(50);
    }
    await over;
    for (const socket of earlier) socket.destroy();
    earlier = sockets;
  }
}

function visit(agent, body) {
  return new Promise(done => {
    const options = { host, servername: NAME, headers: { host: NAME }, agent, method: body ? "POST" : "GET" };
    const request = https.request({ ...options, signal: AbortSignal.timeout(60_000) }, response => {
      let text = "";
      response.on("data", piece => (text += piece)).on("error", error => done(error.code));
      response.on("end", () => done(response.statusCode === 200 && text === String(body?.length ?? 0) ? "served" : response.statusCode));
    });
    request.on("error", error => done(error.code)).end(body);
  });
}

/** Visits about once a second. Every other user keeps a connection, and every fifth visit uploads. */
async function user(localAddress, number) {
  const agent = new https.Agent({ localAddress, secureContext, keepAlive: number % 2 === 0 });
  await pause(20 * number);
  for (let turn = number; Date.now() < end; turn++) {
    const [began, body] = [new Date(), turn % 5 === 0 ? upload.subarray(0, 50_000) : undefined];
    const outcome = await visit(agent, body);
    count(outcome);
    if (outcome !== "served") {
      console.error(`${began.toISOString()} ${localAddress} ${body ? "POST" : "GET"}: ${outcome} after ${Date.now() - began} ms`);
    }
    await pause(1000);
  }
}

await (role === "flood" ? flood() : Promise.all(addresses.map(user)));
console.log(JSON.stringify(counts));
process.exit();
