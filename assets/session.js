// Signs people in and out. Passwords go straight to the API, which answers with a cookie that scripts cannot read.
import { createElement as h, useEffect, useRef, useState } from "react";
import { useHref } from "react-router";
import { backendUrl } from "./backend.js";
import { CHOSEN } from "./continuing.js";

const BEFORE_SIGN_ON = "before-sign-on";

const send = (path, body, method) => callApi(`/session${path}`, body, method);

async function callApi(path, body, method = "POST") {
  const headers = { "Content-Type": "application/json" };
  const options = { method, headers, credentials: "include", body: JSON.stringify(body) };
  const response = await fetch(`${backendUrl()}/api${path}`, options).catch(() => null);
  const answer = await response?.json().catch(() => null);
  if (response?.ok) return answer;
  const { problem, remedy } = answer?.error ?? { problem: "the server did not answer", remedy: "try again" };
  throw new Error(`${problem[0].toUpperCase()}${problem.slice(1)}; ${remedy}.`);
}

// Returns a wrapper for event handlers, and the element that says why the last one failed.
function useAttempts(id) {
  const [problem, setProblem] = useState("");
  const attempt = (work) => (event) => {
    event?.preventDefault();
    setProblem("");
    const form = event?.target.closest("form");
    work(form && Object.fromEntries(new FormData(form))).catch((error) => setProblem(error.message));
  };
  return [attempt, h("p", { className: "problem", role: "status", id }, problem)];
}

const field = (label, attributes) =>
  h("label", { key: label }, h("span", null, label), h("input", { required: true, maxLength: 256, ...attributes }));
const button = (label, className, onClick) =>
  h("button", { type: onClick ? "button" : "submit", className, onClick }, label);
const staySignedInBox = (defaultChecked) =>
  h(
    "label",
    { className: "tick" },
    h("input", { type: "checkbox", name: "remember", defaultChecked }),
    h("span", null, "Stay signed in on this device"),
  );

const linkAdvice = () => [
  "Without the token, run ",
  h("code", null, "incident-commander sign-in"),
  " on the server, and open the link that it prints.",
];

export function SignIn({ ways, onSignedIn, again }) {
  const [attempt, problem] = useAttempts(again ? undefined : "sign-in-refusal");
  const [preferToken, setPreferToken] = useState(false);
  const [oidc, passwords] = [ways.includes("oidc"), ways.includes("password")];
  const byToken = preferToken || !passwords;
  const secret = { type: "password", autoComplete: "current-password" };

  const submit = attempt(async (form) => {
    await send("", { ...form, remember: "remember" in form });
    if (!(await send("", undefined, "GET")).name) throw new Error("The browser refused the cookie; allow cookies.");
    onSignedIn();
  });
  const signOn = attempt(async (form) => {
    sessionStorage.setItem(BEFORE_SIGN_ON, JSON.stringify({ page: location.href, remember: "remember" in form }));
    location.assign((await send(again ? "/oidc?again=true" : "/oidc", {})).url);
  });

  return h(
    "form",
    { className: "control-form sign-in", method: "post", onSubmit: submit },
    oidc && button("Continue with single sign-on", "primary", signOn),
    field("Name", { name: "name", maxLength: 64, defaultValue: again, autoComplete: "username", autoCapitalize: "none" }),
    field(byToken ? "Operator token" : "Password", { name: byToken ? "token" : "password", ...secret }),
    staySignedInBox(false),
    button("Sign in", oidc ? "secondary" : "primary"),
    problem,
    passwords && button(byToken ? "Use a password" : "Use the operator token", "link-button", () => setPreferToken(!byToken)),
    byToken && h("p", { className: "muted" }, ...linkAdvice()),
  );
}

// A button whose label or value has changed may now do something else.
const describeButton = (button) => `${button.value} ${button.textContent}`;

// Returns a function that repeats a click or a submission, and returns whether that was possible.
function buildRepetition({ type, target, submitter }) {
  if (type === "submit") {
    return () => {
      if (!target.isConnected || !target.checkValidity()) return false;
      target.requestSubmit(submitter?.isConnected ? submitter : null);
      return true;
    };
  }
  const pressed = target.closest?.("button[type=button]:not([data-opens], [data-closes])");
  if (!pressed) return null;
  const before = describeButton(pressed);
  return () => {
    if (!pressed.isConnected || pressed.disabled || describeButton(pressed) !== before) return false;
    pressed.click();
    return true;
  };
}

// Asks a person who is signed in to prove it again, and then repeats the change that was refused.
export function SignInAgain({ requests, operator, signedInAt, isBusy, isLoaded, ways, onSignedIn }) {
  const [refused, setRefused] = useState(null);
  const [dialog, repeatLast, requestsBefore] = [useRef(null), useRef(null), useRef(null)];

  useEffect(() => {
    if (isBusy) return; // The server ignores other controls meanwhile, so none of them is the refused one.
    const note = (event) => (repeatLast.current = buildRepetition(event));
    const types = ["submit", "click", "change"];
    types.forEach((type) => document.addEventListener(type, note, true));
    return () => types.forEach((type) => document.removeEventListener(type, note, true));
  }, [isBusy]);
  // The server keeps its count when the tab is reloaded, so only requests after the first load are new.
  useEffect(() => {
    if (requestsBefore.current === null && !isLoaded) return;
    if (requests > (requestsBefore.current ?? requests)) setRefused({ repeat: repeatLast.current, signedInAt });
    requestsBefore.current = requests;
  }, [requests, isLoaded]);
  useEffect(() => {
    if (!refused) return;
    if (!dialog.current.open) dialog.current.showModal();
    dialog.current.querySelector(refused.isLost ? "button" : "[type=password]").focus();
  }, [refused]);
  // The page loads again after a sign-in, which would clear the result of an earlier repetition.
  useEffect(() => {
    if (!refused || refused.isLost || !isLoaded || signedInAt <= refused.signedInAt) return;
    if (refused.repeat?.()) dialog.current.close();
    else setRefused({ isLost: true });
  }, [signedInAt, isLoaded]);

  if (!refused) return null;
  const title = refused.isLost ? "Nothing was changed" : "Sign in again to confirm";
  const close = button(refused.isLost ? "Close" : "Cancel", "quiet-button", () => dialog.current.close());
  const content = refused.isLost
    ? [h("p", { role: "alert" }, "You are signed in again, but your change could not be repeated. Make it once more.")]
    : [
        h("p", null, "This change gives Incident Commander more access. The admins are notified of it."),
        ways.includes("oidc") && h("p", null, "Single sign-on leaves this page, so make the change once more afterwards."),
        h(SignIn, { ways, onSignedIn, again: operator }),
      ];
  return h(
    "dialog",
    { ref: dialog, className: "sign-in-again", "aria-label": title, onClose: () => setRefused(null) },
    h("div", { className: "panel-head" }, h("h2", null, title), close),
    ...content,
  );
}

// The server keeps what a tab has shown under the tab's token, so the next person gets a new one.
function startAnew(address, chosen) {
  sessionStorage.clear();
  if (chosen) sessionStorage.setItem(CHOSEN, chosen);
  if (address) location.replace(address);
  else location.reload();
}

export function SignOut() {
  const [attempt, problem] = useAttempts();
  const signOut = attempt(() => send("", {}, "DELETE").then(() => startAnew()));
  return h("div", null, button("Sign out", "secondary", signOut), problem);
}

// Invites the holder of the operator token as an admin, and accepts that invitation at once.
// The invitation must come from a fresh sign-in, or the new admin could not connect systems.
export function CreateOwnAccount({ operator, signedInAt, freshSeconds, onSignedIn }) {
  const [attempt, problem] = useAttempts();
  const [needsToken, setNeedsToken] = useState(false);
  const create = attempt(async ({ name, password, token }) => {
    if (token) await send("", { name, token });
    else if (Date.now() - Date.parse(signedInAt) > freshSeconds * 1000) {
      setNeedsToken(true);
      throw new Error("You signed in a while ago, so enter the operator token again.");
    }
    const { url } = await callApi("/people", { name, roles: ["admin"] });
    await send("/invitation", { invitation: new URLSearchParams(new URL(url).hash.slice(1)).get("invitation"), password });
    onSignedIn();
  });
  return h(
    "form",
    { className: "step-test", method: "post", onSubmit: create },
    field("Account name", { name: "name", maxLength: 64, defaultValue: operator, autoComplete: "username", autoCapitalize: "none" }),
    field("New password (12 characters or more)", { name: "password", type: "password", minLength: 12, autoComplete: "new-password" }),
    needsToken && field("Operator token", { name: "token", type: "password", autoComplete: "off", autoFocus: true }),
    button("Create my account", "primary"),
    problem,
    needsToken && h("p", { className: "muted" }, ...linkAdvice()),
  );
}

export function StaySignedIn({ onDone }) {
  const [attempt, problem] = useAttempts();
  const [saved, setSaved] = useState(false);
  const stay = attempt(() => send("/remember", {}).then(() => (setSaved(true), onDone())));
  if (saved) return h("p", { role: "status" }, "You now stay signed in until then, even if you close this browser.");
  return h("div", null, button("Stay signed in on this device", "secondary", stay), problem);
}

export function Arrival({ checklist, children }) {
  const [attempt, problem] = useAttempts("arrival-refusal");
  const [invitation, setInvitation] = useState(null);
  const [phone, setPhone] = useState(null);
  const [isSigningIn, setIsSigningIn] = useState(false);
  const incidents = useHref("/ops");
  const checklistPage = useHref(checklist);

  // A link that is pasted into a tab which shows this page changes only the fragment.
  useEffect(() => {
    const signInByLink = () => {
      const code = new URLSearchParams(location.hash.slice(1)).get("sign-in");
      if (!code) return;
      history.replaceState(history.state, "", location.pathname);
      setIsSigningIn(true);
      attempt(async () => {
        await send("/link", { code }).catch(async (error) => {
          if ((await send("", undefined, "GET")).name) return; // This browser has used the link before.
          setIsSigningIn(false);
          throw error;
        });
        startAnew(incidents);
      })();
    };
    signInByLink();
    addEventListener("hashchange", signInByLink);
    return () => removeEventListener("hashchange", signInByLink);
  }, []);

  useEffect(() => {
    const linked = new URLSearchParams(location.hash.slice(1));
    const secret = linked.get("invitation");
    if (secret) {
      setInvitation({ secret });
      attempt(async () => setInvitation({ secret, ...(await send("/invitation/check", { invitation: secret })) }))();
    }
    if (linked.has("phone")) setPhone({ code: linked.get("phone"), name: linked.get("name") ?? "" });
    const { code, state, error } = Object.fromEntries(new URLSearchParams(location.search));
    if (!code && !error) return;
    history.replaceState(history.state, "", location.pathname);
    attempt(async () => {
      if (error) throw new Error(`The provider refused the sign-in (${error.slice(0, 40)}).`);
      const { page, remember } = JSON.parse(sessionStorage.getItem(BEFORE_SIGN_ON) ?? "{}");
      await send("/oidc/answer", { code, state, remember });
      startAnew(page && !page.includes("#") ? page : incidents, sessionStorage.getItem(CHOSEN));
    })();
  }, []);

  if (isSigningIn) return h("div", { className: "console" }, h("p", { role: "status" }, "Signing you in…"), problem);
  // The code is sent only after a tap, so that a scanner's preview does not use it up.
  if (phone) {
    const next = location.pathname + location.search === checklistPage ? checklistPage : incidents;
    const signIn = attempt(async (form) => {
      await send("/phone", phone);
      if ("remember" in form) await send("/remember", {});
      startAnew(next);
    });
    return h(
      "form",
      { className: "panel control-form sign-in welcome", onSubmit: signIn },
      h("h1", null, "Sign in this phone"),
      h("p", { className: "muted" }, "Continue only if this is your account and you created the QR code yourself."),
      staySignedInBox(true),
      button(`Sign in as ${phone.name}`, "primary"),
      problem,
    );
  }
  if (!invitation) return h("div", { className: "console" }, problem, children);
  if (!invitation.name) {
    const leave = h("a", { href: incidents }, "Go to the incidents");
    return h("div", { className: "panel control-form sign-in welcome" }, h("h1", null, "Invitation"), problem, leave);
  }
  const accept = attempt(({ password }) =>
    send("/invitation", { invitation: invitation.secret, password }).then(() => startAnew(checklistPage)),
  );
  return h(
    "form",
    { className: "panel control-form sign-in welcome", onSubmit: accept },
    h("h1", null, "You are invited"),
    field("Account name", { value: invitation.name, readOnly: true, autoComplete: "username" }),
    h("p", { className: "muted" }, "Choose a password of at least 12 characters."),
    field("New password", { name: "password", type: "password", minLength: 12, autoComplete: "new-password" }),
    button("Create my account", "primary"),
    problem,
  );
}
