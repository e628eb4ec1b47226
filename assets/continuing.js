// Remembers what a person chose before they had to sign in, and continues with it afterwards.
export const CHOSEN = "chosen-before-sign-in"; // in sessionStorage, because single sign-on leaves the page
const VALID_MS = 10 * 60_000;
const APPEARS_WITHIN_MS = 15_000;

// If an approval request has two options, neither dialog is opened, because the person must choose.
const dialogNamed = (name) => document.querySelector(`dialog[data-dialog="${name}"]:not(.approval:not(:only-of-type) *)`);
// Answers to an approval request are never restored, because the plan may have changed in the meantime.
const typedIn = (dialog) =>
  dialog.closest(".approval") ? [] : [...dialog.querySelectorAll("input[name]:not([type=hidden], [type=password], [type=radio], [type=checkbox]), textarea, select")];

// Called for a button that opens the sign-in dialog. It stands either for an action, or in the dialog of an action.
export function rememberChoice(button) {
  const dialog = button.closest("dialog:not(.menu)");
  const { action } = JSON.parse(button.dataset.fill ?? "{}");
  const values = dialog && Object.fromEntries(typedIn(dialog).map((field) => [field.name, field.value]));
  const chosen = { action, label: button.textContent, dialog: dialog?.dataset.dialog, values };
  sessionStorage.setItem(CHOSEN, JSON.stringify({ ...chosen, path: location.pathname, at: Date.now() }));
}

// Cancelling the sign-in also cancels the choice.
export function forgetOnCancel() {
  const forget = ({ target }) => target.dataset?.dialog === "operator" && sessionStorage.removeItem(CHOSEN);
  document.addEventListener("close", forget, true);
  return () => document.removeEventListener("close", forget, true);
}

export function continueChoice() {
  const { action, label, dialog, values, path, at } = JSON.parse(sessionStorage.getItem(CHOSEN) ?? "{}");
  sessionStorage.removeItem(CHOSEN);
  if (path !== location.pathname || Date.now() - at > VALID_MS) return;
  if (dialog) return whenFound(() => dialogNamed(dialog), (found) => reopen(found, values));
  // The label must match too: "Acknowledge" must not turn into "Take over".
  const isChosen = (button) =>
    button.dataset.opens !== "operator" && button.textContent === label && JSON.parse(button.dataset.fill).action === action;
  if (action) whenFound(() => [...document.querySelectorAll("button[data-fill]")].find(isChosen), (button) => button.click());
}

// The card of a notification links to the incident with ?approve, which opens the request without answering it.
export function openLinkedApproval() {
  if (location.search !== "?approve") return;
  whenFound(() => dialogNamed("approve"), (dialog) => {
    history.replaceState(history.state, "", location.pathname);
    reopen(dialog, {});
  });
}

function reopen(dialog, values) {
  if (dialog.open) return;
  for (const field of typedIn(dialog)) field.value = values[field.name] ?? field.value;
  dialog.showModal();
}

function whenFound(find, use) {
  const [path, until] = [location.pathname, Date.now() + APPEARS_WITHIN_MS];
  const timer = setInterval(() => {
    const isCurrent = location.pathname === path && Date.now() < until;
    const found = isCurrent && find();
    if (found || !isCurrent) clearInterval(timer);
    if (found) use(found);
  }, 100);
}
