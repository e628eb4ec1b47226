// What only the browser can do for every page: dialogs, focus, the clipboard and announcements.
import { Fragment, createElement as h, useEffect, useLayoutEffect, useRef, useState } from "react";
import { Link, useLocation } from "react-router";
import { continueChoice, forgetOnCancel, openLinkedApproval, rememberChoice } from "./continuing.js";

const CONFIRMATION_SECONDS = 10; // long enough to read it and reach Undo
const NEWS_SECONDS = 15;
const LOADING_MS = 5000; // what only some viewers may see, such as a diff, arrives after the page
const REACTION_MS = 800; // long enough to notice a change and hold back a tap
const dialogs = (selector = "") => [...document.querySelectorAll(`dialog[open]${selector}`)];
let announced = null; // the newest news that this tab has seen, on any page

function open(button) {
  const named = `dialog[data-dialog="${button.dataset.opens}"]`;
  // Each option of an approval request has its own dialogs.
  const dialog = button.closest(".approval")?.querySelector(named) ?? document.querySelector(named);
  if (!dialog) return;
  if (button.dataset.opens === "operator") rememberChoice(button);
  button.closest("dialog.menu")?.close();
  for (const [name, value] of Object.entries(JSON.parse(button.dataset.fill ?? "{}"))) {
    for (const field of dialog.querySelectorAll(`[name="${name}"]`)) fill(field, value);
  }
  for (const radio of dialog.querySelectorAll(".option > input")) radio.checked = false; // never an earlier choice
  dialog.showModal();
  dialog.querySelector("[data-first], input:not([type=hidden], [type=checkbox], [readonly]), textarea, select")?.focus();
}

// For a select, the value can also bring the options: { options, chosen }.
// A { draft } never replaces what somebody has typed, so closing a dialog to look something up loses nothing.
function fill(field, value) {
  if (value?.draft !== undefined) {
    if (!field.value || field.value === field.dataset.draft) field.value = field.dataset.draft = value.draft;
    return;
  }
  if (value?.options) field.replaceChildren(...value.options.map((option) => new Option(option)));
  field.value = value?.options ? value.chosen : value;
}

async function copy(button, say) {
  const snippet = button.closest(".snippet")?.querySelector("code");
  try {
    await navigator.clipboard.writeText(button.dataset.copy || snippet?.textContent || location.href);
    say("Copied.");
  } catch {
    say("The browser did not allow copying.");
  }
}

async function allowNotifications(say) {
  const granted = (await window.Notification?.requestPermission()) === "granted";
  say(granted ? "This browser notifies you while a tab is open." : "The browser did not allow notifications.");
}

// A menu that is a <details> closes on Escape and on a click outside it, as a dialog does.
function closeMenus(event) {
  for (const menu of document.querySelectorAll(".demo-button details[open]")) {
    if (event.type === "click" ? !menu.contains(event.target) : event.key === "Escape") menu.open = false;
  }
}
if (typeof document !== "undefined") for (const type of ["click", "keydown"]) document.addEventListener(type, closeMenus);

function clicked(event, say) {
  const button = event.target.closest("button, a");
  if (!button) return;
  // A dialog opens under the finger: the second half of a double tap must not confirm it.
  if (event.detail > 1 && button.closest("dialog")) {
    event.preventDefault();
    return event.stopImmediatePropagation();
  }
  if (button.dataset.opens) return open(button);
  if ("closes" in button.dataset || button.closest("dialog.menu")) button.closest("dialog").close();
  button.closest("details[data-closes-on-choice]")?.removeAttribute("open");
  if ("copy" in button.dataset) copy(button, say);
  if ("notify" in button.dataset) allowNotifications(say);
  if (button.matches(".tabs a")) scrollToStart(button.closest(".tabs"));
}

// Tabs stick to the top of the window. The next tab is shown from its start, with the tabs still in their place.
function scrollToStart(tabs) {
  const hidden = tabs.getBoundingClientRect().bottom - tabs.nextElementSibling?.getBoundingClientRect().top;
  if (hidden > 0) window.scrollBy({ top: -hidden - 12, behavior: "instant" });
}

// Calls `expire` when `what` has been shown for so long. Time stands still while the reader is on it, or elsewhere.
function useExpiry(what, seconds, expire) {
  const element = useRef(null);
  useEffect(() => {
    if (!what) return;
    let left = seconds;
    const timer = setInterval(() => {
      if (!document.hidden && !element.current?.matches(":hover, :focus-within") && --left === 0) expire();
    }, 1000);
    return () => clearInterval(timer);
  }, [what]);
  return element;
}

const dismissButton = (onClick) =>
  h("button", { type: "button", className: "quiet-button dismiss", "aria-label": "Dismiss", onClick }, "×");

export function Confirmation({ shown, lasting, number, onDismiss, children }) {
  const [expired, setExpired] = useState(null);
  const visible = shown && (lasting || expired !== number);
  const ref = useExpiry(visible && !lasting && number, CONFIRMATION_SECONDS, () => setExpired(number));
  return h(
    "div",
    { ref, id: "notice", role: "status", className: "toast" },
    visible && children,
    visible && dismissButton(() => onDismiss()),
  );
}

const COUNT = /^\(\d+\) /;

export function TabTitle({ text }) {
  useEffect(() => {
    const title = `${text} · Incident Commander`;
    const set = (to) => (document.title = (document.title.match(COUNT)?.[0] ?? "") + to);
    const before = document.title.replace(COUNT, "");
    set(title);
    return () => void (document.title.endsWith(title) && set(before));
  }, [text]);
  return null;
}

const isShown = (element) => element.checkVisibility?.() ?? element.getClientRects().length > 0;

// A control often disappears with its effect. The focus then goes to the content instead of nowhere.
function keepFocus() {
  let last = null;
  const note = ({ target }) => (last = target);
  const observer = new MutationObserver(() => {
    // A hidden control stays the active element until the next frame, and no change to the page may follow that frame.
    if (last && [last, document.body].includes(document.activeElement) && !isShown(last)) {
      (dialogs().pop()?.querySelector("button") ?? document.getElementById("content")).focus({ preventScroll: true });
    }
  });
  document.addEventListener("focusin", note);
  observer.observe(document.body, { childList: true, subtree: true, attributeFilter: ["open", "hidden", "class"] });
  return () => (observer.disconnect(), document.removeEventListener("focusin", note));
}

export function Shell({ loaded, count, news, done, operator }) {
  const [shown, show] = useState(null);
  const { pathname } = useLocation();
  const doneBefore = useRef(done);

  const ref = useExpiry(shown, shown?.href ? NEWS_SECONDS : CONFIRMATION_SECONDS / 2, () => show(null));

  useEffect(keepFocus, []);
  useEffect(() => show(null), [pathname]);
  useEffect(() => {
    const listen = (event) => clicked(event, (text) => show({ text }));
    document.addEventListener("click", listen, true);
    return () => document.removeEventListener("click", listen, true);
  }, []);
  useEffect(() => {
    if (done > doneBefore.current) {
      for (const dialog of dialogs()) {
        dialog.querySelectorAll("form").forEach((form) => form.reset());
        dialog.close();
      }
    }
    doneBefore.current = done;
  }, [done]);
  useEffect(() => {
    if (operator) {
      continueChoice();
      dialogs('[data-dialog="operator"]').forEach((dialog) => dialog.close());
    }
    openLinkedApproval();
  }, [operator]);
  useEffect(forgetOnCancel, []);
  useEffect(() => {
    document.title = (count ? `(${count}) ` : "") + document.title.replace(COUNT, "");
  }, [count, pathname]);
  useEffect(() => {
    if (!loaded) return;
    if (announced !== null && news.sequence > announced) {
      show(news);
      if (window.Notification?.permission === "granted" && !document.hasFocus()) notify(news);
    } else if (shown?.sequence > news.sequence) show(null);
    announced = Math.max(announced ?? 0, news.sequence);
  }, [loaded, news.sequence]);

  const here = shown?.href === pathname;
  return h(
    "div",
    { ref, id: "news", "aria-live": "assertive", className: here ? "sr-only" : "toast" },
    shown && (shown.href && !here ? h(Link, { to: shown.href }, shown.text) : h("span", null, shown.text)),
    shown && !here && dismissButton(() => show(null)),
  );
}

function notify({ text, href, sequence }) {
  try {
    new Notification(text, { tag: String(sequence) }).onclick = () => window.open(import.meta.env.BASE_URL + href.slice(1));
  } catch (error) {
    console.warn("This browser shows no notifications of pages.", error);
  }
}

// A long name may wrap before a capital letter, unless only a few letters would be left for the next line.
// A short name does not wrap at its hyphens.
export function LongName({ text }) {
  const parts = (text ?? "").split(/(\s+)/).flatMap((word) => {
    if (word.includes("-") && word.length <= 24) return h("span", { style: { whiteSpace: "nowrap" } }, word);
    const pieces = word.length > 20 ? word.split(/(?<=[a-z_.])(?=[A-Z]\S{5})/) : [word];
    return pieces.flatMap((piece, place) => (place ? [h("wbr"), piece] : [piece]));
  });
  return h(Fragment, null, ...parts);
}

// Shows its first child if the data is that of the address in the browser, and the second until then.
// The section that the address names arrives with the data, too late for the browser to scroll to it.
export function IfCurrent({ path, children }) {
  const trimmed = (text) => text.replace(/\/$/, "");
  const { pathname, hash } = useLocation();
  const isCurrent = trimmed(pathname) === trimmed(path);
  useEffect(() => void (isCurrent && document.getElementById(hash.slice(1))?.scrollIntoView()), [isCurrent]);
  return children[isCurrent ? 0 : 1];
}

// A change of `otherwise` opens nothing, so that a section never closes while somebody is reading it.
export function OpenSection({ otherwise }) {
  const { hash, key } = useLocation();
  useEffect(() => {
    const named = document.getElementById(hash.slice(1));
    if (!named && document.querySelector("details[name][open]")) return;
    const section = named ?? document.getElementById(otherwise);
    let details = section?.querySelector(":scope > details:not(.more)") ?? section?.closest("details");
    for (; details; details = details.parentElement.closest("details")) details.open = true;
    named?.scrollIntoView();
  }, [hash, key]);
  return null;
}

// Reflex's own on_mount does not work inside a list: it fires once for the whole list, even while that is empty.
export function WhenShown({ onShown }) {
  useEffect(() => void onShown(), []);
  return null;
}

export function TextWithCode({ text }) {
  const parts = (text ?? "").split(/`([^`]+)`/);
  return h(Fragment, null, ...parts.map((part, place) => (place % 2 ? h("code", { className: "in-text" }, part) : part)));
}

// A tap that was aimed at what the parent showed before must not reach what it shows now.
export function TapGuard({ content }) {
  const [place, first] = [useRef(null), useRef(content)];
  useLayoutEffect(() => {
    if (content === first.current) return;
    first.current = null;
    const parent = place.current.parentElement;
    parent.toggleAttribute("data-changing", true);
    const timer = setTimeout(() => parent.toggleAttribute("data-changing", false), REACTION_MS);
    return () => clearTimeout(timer);
  }, [content]);
  return h("span", { ref: place, hidden: true });
}

// If `wanted` is true when the page opens, this keeps the parent in view while it loads, until the reader does anything.
export function OpensInView({ wanted }) {
  const place = useRef(null);
  useEffect(() => {
    if (!wanted) return;
    const parent = place.current.parentElement;
    const observer = new ResizeObserver(() => parent.scrollIntoView({ block: "nearest", behavior: "instant" }));
    const listening = new AbortController();
    const stop = () => (observer.disconnect(), listening.abort());
    for (const name of ["pointerdown", "wheel", "keydown"]) addEventListener(name, stop, { signal: listening.signal });
    const timer = setTimeout(stop, LOADING_MS);
    observer.observe(parent);
    return () => (stop(), clearTimeout(timer));
  }, []);
  return h("span", { ref: place, hidden: true });
}

export function ScrollIntoView() {
  const place = useRef(null);
  useEffect(() => void place.current.scrollIntoView({ block: "nearest" }), []);
  return h("span", { ref: place, className: "scroll-target" });
}

// The time since a moment, counted here so that the server sends nothing while it passes.
export function Age({ since }) {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick(Date.now()), 10000);
    return () => clearInterval(timer);
  }, []);
  const minutes = Math.floor((Date.now() - Date.parse(since)) / 60000);
  const hours = Math.floor(minutes / 60);
  const short = minutes < 1 ? "<1 min" : `${minutes} min`;
  const long = hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
  return h("time", { dateTime: since }, hours < 1 ? short : long);
}

const shownVersions = new Map(); // by subject, because a replacement can arrive long after its predecessor has gone

// Shows its children at once only for the first version of a subject. The reader must ask for any later one.
export function ReplacementGuard({ subject, version, children }) {
  const [, refresh] = useState(null);
  const notice = useRef(null);
  if (!shownVersions.has(subject)) shownVersions.set(subject, new Set([version]));
  const shown = shownVersions.get(subject);
  useEffect(() => void notice.current?.scrollIntoView({ block: "center" }), [version]);
  if (shown.has(version)) return children;
  const show = () => (shown.add(version), refresh(version));
  return h(
    "div",
    { ref: notice, role: "alert", className: "written-fix" },
    h("p", { className: "fix-summary" }, "The fix has changed."),
    h("p", null, "This is not the text that you saw before. Read the new one from the start."),
    h("div", { className: "buttons" }, h("button", { type: "button", className: "secondary", onClick: show }, "Show the new fix")),
  );
}
