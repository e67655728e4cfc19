// Runs npm's oidc-provider on loopback, with a few accounts.
// Usage: node provider.mjs PACKAGE DIR HOST REDIRECT_URI…, where DIR has id.crt and id.key.
// Prints its issuer, and the port of a proxy that leads only to the provider.

import { createHash, createSign, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { text } from "node:stream/consumers";

const [library, dir, host, ...redirects] = process.argv.slice(2);
const { default: Provider } = await import(`${library}/lib/index.js`);

const accounts = new Map(Object.entries({
  1001: { email: "ann@example.com", groups: ["staff", "shop-team"] },
  1002: { email: "bob@example.com", groups: ["sre"] },
  1003: { email: "eve@example.com", groups: ["sales"] },
  1004: { email: "vic@example.com", groups: ["staff"] },
}));
const subjectOf = login => [...accounts].find(([, it]) => it.email.startsWith(`${login}@`))[0];
const newKey = () => generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;
const [key, strangersKey] = [newKey(), newKey()];

const listen = async server => (await once(server.listen(0, "127.0.0.1"), "listening"), server.address().port);
const server = https.createServer({ cert: readFileSync(`${dir}/id.crt`), key: readFileSync(`${dir}/id.key`) });
const port = await listen(server);
const issuer = `https://${host}:${port}`;

// The package's own pages load fonts from the internet, so all that a test opens are replaced.
const page = (ctx, body) => Object.assign(ctx, { type: "html", body: `<!doctype html><link rel="icon" href="data:,">${body}` });
const provider = new Provider(issuer, {
  clients: [{
    client_id: "biplane", client_secret: "se:cr+et/%20", redirect_uris: redirects,
    grant_types: ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
  }],
  jwks: { keys: [{ ...key.export({ format: "jwk" }), kid: "one" }] },
  cookies: { keys: ["test"] },
  pkce: { required: () => true },
  claims: { email: ["email"], profile: ["name"], groups: ["groups"] },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...accounts.get(sub) }) }),
  renderError: (ctx, out) => page(ctx, `<p>${out.error}`),
  features: {
    devInteractions: { enabled: false },
    deviceFlow: {
      enabled: true,
      userCodeInputSource: (ctx, form) => page(ctx, form),
      userCodeConfirmSource: (ctx, form, _client, _device, code) =>
        page(ctx, `<p>${code}${form}<button form="op.deviceConfirmForm">Confirm</button>`),
      successSource: ctx => page(ctx, "<p>The device is logged in."),
    },
  },
});

function grant(accountId, scope) {
  const granted = new provider.Grant({ accountId, clientId: "biplane" });
  granted.addOIDCScope(scope);
  return granted.save();
}

async function interact(ctx) {
  const { params } = await provider.interactionDetails(ctx.req, ctx.res);
  if (ctx.method === "GET") return page(ctx, '<form method="post"><input name="login"><button>Sign in</button></form>');
  const login = new URLSearchParams(await text(ctx.req)).get("login");
  const accountId = login && subjectOf(login);
  const result = login ? { login: { accountId }, consent: { grantId: await grant(accountId, params.scope) } }
    : { error: "access_denied", error_description: "the person gave up" };
  ctx.status = 303;
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, result));
}

const encode = value => Buffer.from(JSON.stringify(value)).toString("base64url");
function signed(claims, by = key) {
  const data = `${encode({ alg: "RS256", kid: "one" })}.${encode(claims)}`;
  return `${data}.${createSign("SHA256").update(data).sign(by, "base64url")}`;
}

/** Ways to spoil an ID token, given its claims and its three parts. `resigned` and `unusual` leave it valid. */
const flaws = {
  resigned: claims => signed(claims),
  unusual: claims => signed({
    ...claims, email: ["vic@example.com", "alias@example.com"], amr: "pwd", address: "1 Main Street", groups: { sre: {} },
  }),
  expired: claims => signed({ ...claims, iat: claims.iat - 7200, exp: claims.iat - 3600 }),
  issuer: claims => signed({ ...claims, iss: "https://other.test" }),
  audience: claims => signed({ ...claims, aud: "wiki" }),
  party: claims => signed({ ...claims, aud: ["biplane", "wiki"], azp: "wiki" }),
  nonce: claims => signed({ ...claims, nonce: "of another login" }),
  key: claims => signed(claims, strangersKey),
  altered: (claims, [head, , signature]) => `${head}.${encode({ ...claims, groups: ["sre"] })}.${signature}`,
  unsigned: claims => `${encode({ alg: "none" })}.${encode(claims)}.`,
};
let nextFlaw = null;

/** What other providers demand of a request for a device code. Each returns the error of one that lacks it. */
const demands = {
  pkce: ({ oidc }) => !oidc.body.code_challenge && "invalid_request",
  form: ({ oidc }) => !oidc.body.client_secret && "invalid_client",
  header: ({ headers }) => !headers.authorization && "invalid_client",
};
let demanded = [];
const challenges = new Map();

function checkDeviceFlow(ctx) {
  const refuse = error => Object.assign(ctx, { status: 400, body: { error } });
  if (ctx.oidc?.route === "device_authorization") {
    challenges.set(ctx.body.device_code, ctx.oidc.body.code_challenge);
    const error = demanded.map(name => demands[name](ctx)).find(Boolean);
    if (error) refuse(error);
  } else if (ctx.oidc?.body?.device_code) {
    const { device_code: code, code_verifier: verifier } = ctx.oidc.body;
    const proof = verifier && createHash("sha256").update(verifier).digest("base64url");
    if (proof !== challenges.get(code)) refuse("invalid_grant");
  }
}

/** What a test can do by a request to /test/NAME. */
const controls = {
  async confirm({ code, login }) {
    const found = await provider.DeviceCode.findByUserCode(code.replace("-", ""));
    const [accountId, { scope }] = [subjectOf(login), found.params];
    await Object.assign(found, { accountId, scope, grantId: await grant(accountId, scope) }).save();
  },
  rename: ({ login, email }) => (accounts.get(subjectOf(login)).email = email),
  demand: ({ all }) => (demanded = all.split(",")),
  spoil: ({ flaw }) => (nextFlaw = flaws[flaw]),
};

provider.use(async (ctx, next) => {
  if (ctx.path.startsWith("/interaction/")) return interact(ctx);
  if (ctx.path.startsWith("/test/")) {
    await controls[ctx.path.slice("/test/".length)](ctx.query);
    return (ctx.status = 204);
  }
  await next();
  if (ctx.oidc?.route === "discovery") ctx.body.registration_endpoint = "";
  checkDeviceFlow(ctx);
  if (nextFlaw && ctx.body?.id_token) {
    const parts = ctx.body.id_token.split(".");
    ctx.body.id_token = nextFlaw(JSON.parse(Buffer.from(parts[1], "base64url")), parts);
    nextFlaw = null;
  }
});
server.on("request", provider.callback());

const proxy = http.createServer().on("connect", (request, client) => {
  if (request.url !== `${host}:${port}`) return client.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  const upstream = net.connect(port, "127.0.0.1", () => client.write("HTTP/1.1 200 OK\r\n\r\n"));
  for (const [from, to] of [[client, upstream], [upstream, client]]) from.on("error", () => to.destroy()).pipe(to);
});
console.log(`listening ${issuer} ${port} ${await listen(proxy)}`);
