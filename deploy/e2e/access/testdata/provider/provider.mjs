// Runs oidc-provider, a certified OpenID provider, with its own login and consent pages. It prints its issuer URL.
// Usage: node provider.mjs GROUPS_FILE REDIRECT_URI...
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const [groupsFile, ...redirectURIs] = process.argv.slice(2);
const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const issuer = `http://127.0.0.1:${server.address().port}`;

// By default, it returns these claims only from UserInfo.
const provider = new Provider(issuer, {
  clients: [{ client_id: "muster", client_secret: "secret", redirect_uris: redirectURIs }],
  claims: { openid: ["sub"], email: ["email", "email_verified"], profile: ["name"], groups: ["groups"] },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({
      sub,
      email: `${sub}@example.com`,
      email_verified: true,
      groups: readFileSync(groupsFile, "utf8").split(" "),
    }),
  }),
});
const handle = provider.callback();
server.on("request", (request, response) => {
  response.setHeader("Content-Security-Policy", "default-src 'self' 'unsafe-inline'"); // its pages link to a web font
  handle(request, response);
});
console.log("issuer: " + issuer);
