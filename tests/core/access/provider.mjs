// An OpenID Connect provider that follows the standard, so the claims of scopes are served only at UserInfo.
// PUT /person sets the claims of whoever signs in next. Two keys of it make the provider behave as others do:
// `id_token` has claims that the ID token gets too, and `userinfo` has a status and a body that replace that answer.
// With `disabled`, the person no longer exists, and with `down`, the token endpoint fails.
import { json } from "node:stream/consumers";
import Provider from "oidc-provider";

const [port, redirect] = process.argv.slice(2);
const client = { client_secret: "of-the-client", redirect_uris: [redirect] };
let person;
const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [
    { ...client, client_id: "commander" },
    { ...client, client_id: "renewing", grant_types: ["authorization_code", "refresh_token"] },
    { ...client, client_id: "signed", userinfo_signed_response_alg: "RS256" },
  ],
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  features: { devInteractions: { enabled: false }, jwtUserinfo: { enabled: true } },
  pkce: { required: () => true },
  issueRefreshToken: (_, client) => client.grantTypeAllowed("refresh_token"),
  rotateRefreshToken: true,
  findAccount: (_, accountId) => (person.disabled ? undefined : { accountId, claims: () => person }),
});
const { issue } = provider.IdToken.prototype;
provider.IdToken.prototype.issue = function (options) {
  if (options.use === "idtoken") for (const claim of Object.entries(person.id_token ?? {})) this.set(...claim);
  return issue.call(this, options);
};
provider.use(async (context, next) => {
  if (context.path === "/person") return (context.body = person = await json(context.req));
  if (context.path === "/token" && person.down) return (context.status = 503);
  if (context.path === "/me" && person.userinfo) {
    await next();
    [context.status, context.body] = person.userinfo;
    if (context.status === 200 && typeof context.body === "string") context.type = "application/jwt";
    return;
  }
  if (!context.path.startsWith("/interaction/")) return next();
  const { params } = await provider.interactionDetails(context.req, context.res);
  const grant = new provider.Grant({ accountId: person.sub, clientId: params.client_id });
  grant.addOIDCScope("openid email profile");
  const result = { login: { accountId: person.sub }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(context.req, context.res, result));
});
provider.listen(port, "127.0.0.1");
