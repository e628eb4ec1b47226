// An OpenID Connect provider with one client. PUT /person sets the claims of whoever signs in next.
import { json } from "node:stream/consumers";
import Provider from "oidc-provider";

const [port, redirect] = process.argv.slice(2);
let person;
const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [{ client_id: "commander", client_secret: "of-the-client", redirect_uris: [redirect] }],
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  conformIdTokenClaims: false,
  features: { devInteractions: { enabled: false } },
  pkce: { required: () => true },
  findAccount: (_, accountId) => ({ accountId, claims: () => person }),
});
provider.use(async (context, next) => {
  if (context.path === "/person") return (context.body = person = await json(context.req));
  if (!context.path.startsWith("/interaction/")) return next();
  const grant = new provider.Grant({ accountId: person.sub, clientId: "commander" });
  grant.addOIDCScope("openid email profile");
  const result = { login: { accountId: person.sub }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(context.req, context.res, result));
});
provider.listen(port, "127.0.0.1");
