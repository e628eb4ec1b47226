// Applies the reader's theme and time zone to the card, keeps the card current, and sends an approval to the API.
const theme = localStorage.getItem("theme");
if (theme === "dark" || theme === "light") document.documentElement.classList.add(theme);

// The zone that the reader chose on the other pages. It is named, because it may not be that of the phone's clock.
const timeZone = localStorage.getItem("time-zone");
const zone = timeZone ? { timeZone, timeZoneName: "short" } : {};

function showLocally(time) {
  const moment = new Date(time.dateTime);
  const isDistant = !("clock" in time.dataset) && Math.abs(moment - Date.now()) >= 12 * 3600_000;
  const day = "date" in time.dataset || isDistant ? { day: "numeric", month: "short" } : {};
  if ("weekday" in time.dataset) day.weekday = "short";
  if ("zone" in time.dataset) day.timeZoneName = "short";
  const clock = { hour: "2-digit", minute: "2-digit" };
  if ("seconds" in time.dataset) clock.second = "2-digit";
  time.title = time.textContent;
  time.textContent = moment.toLocaleString("en-GB", { ...day, ...zone, ...clock }).replace(/ GMT(?=[+-])/, " UTC");
}

// The next request waits for the last answer, so that open cards cannot overload a busy server.
const REFRESH_MS = 4000;
const TIMEOUT_MS = 15000;
// How long a button ignores taps after it has appeared, and how long new text is shown before a tap acknowledges it.
const NOTICE_MS = 1000;
const shownMarkup = new Map();
let timer;
let isRefreshing = false;

function refreshAfter(delay) {
  clearTimeout(timer);
  if (document.getElementById("news")) timer = setTimeout(refresh, delay);
}

async function refresh() {
  if (document.hidden || isRefreshing) return;
  isRefreshing = true;
  const request = document.getElementById("request");
  try {
    const options = { cache: "no-store", signal: AbortSignal.timeout?.(TIMEOUT_MS) };
    const response = await fetch(location.pathname + (request ? "?review=true" : ""), options);
    if ([403, 404].includes(response.status)) return warn("This link no longer works, so the card is not updated.");
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!fresh.getElementById("news")) throw new Error(`The answer (${response.status}) is not a card.`);
    warn("");
    if (!request) showCard(fresh);
    else if (request.isConnected) checkRequest(request, fresh);
  } catch (error) {
    console.warn(error);
    warn("The server is not answering, so this card may be out of date.");
  } finally {
    isRefreshing = false;
  }
  refreshAfter(REFRESH_MS);
}

function warn(sentence) {
  const warning = document.getElementById("stale");
  warning.hidden = !sentence;
  warning.textContent = sentence;
}

// The text of a request never changes while a person reads it.
function checkRequest(request, fresh) {
  for (const button of request.querySelectorAll("button[data-plan]")) {
    if (fresh.querySelector(`button[data-plan="${button.dataset.plan}"]`)) continue;
    button.disabled = true;
    warn("This request is no longer open. Reload the page to see what happened.");
  }
}

function showCard(fresh) {
  const [main, freshMain] = [document, fresh].map((page) => page.querySelector("main"));
  main.querySelectorAll("[data-choice]").forEach(keepSize);
  main.dataset.severity = freshMain.dataset.severity;
  if (getComputedStyle(main.querySelector(".bar")).position === "fixed") main.className = freshMain.className;
  const changed = [...fresh.querySelectorAll(".live")].filter((part) => shownMarkup.get(part.id) !== part.innerHTML);
  for (const part of changed) {
    const shown = document.getElementById(part.id);
    shownMarkup.set(part.id, part.innerHTML);
    if (shown.querySelector("details[open]")) part.querySelector("details")?.setAttribute("open", "");
    part.querySelectorAll("time").forEach(showLocally);
    shown.replaceChildren(...part.childNodes);
  }
  showChoices([...fresh.querySelectorAll("[data-choice]")], changed.length > 0);
}

// A button keeps its place, its size and its meaning. One that no longer applies is disabled, and a new one gets a new row.
function showChoices(offered, hasNews) {
  const unused = new Map([...document.querySelectorAll("[data-choice]")].map((shown) => [shown.dataset.choice, shown]));
  for (const choice of offered.reverse()) {
    const shown = unused.get(choice.dataset.choice) ?? addChoice(choice);
    const action = choice.form?.getAttribute("action");
    unused.delete(choice.dataset.choice);
    shown.className = choice.className;
    setTimeout(() => {
      if (action && (hasNews || shown.disabled)) shown.form.action = action;
      setEnabled(shown, true);
    }, NOTICE_MS);
  }
  for (const shown of unused.values()) {
    shown.className = "secondary";
    setEnabled(shown, false);
  }
}

function keepSize(choice) {
  const { height, fontSize } = getComputedStyle(choice);
  Object.assign(choice.style, { height, minHeight: height, fontSize });
}

function addChoice(choice) {
  setEnabled(choice, false);
  document.getElementById("state").after(choice.form ?? choice);
  return choice;
}

function setEnabled(choice, isEnabled) {
  choice.disabled = !isEnabled;
  choice.setAttribute("aria-disabled", !isEnabled);
}

function keepCurrent(bar) {
  document.querySelectorAll(".live").forEach((part) => shownMarkup.set(part.id, part.innerHTML));
  new ResizeObserver(() => document.body.style.setProperty("--bar", `${bar.offsetHeight}px`)).observe(bar);
  document.addEventListener("visibilitychange", () => refreshAfter(0));
  refreshAfter(REFRESH_MS);
}

function showApproval(sentence) {
  const done = document.getElementById("approved");
  document.getElementById("request").remove();
  done.hidden = false;
  done.querySelector(".callout").textContent = sentence;
  done.querySelector(".callout").focus();
  warn("");
  refreshAfter(REFRESH_MS);
  history.replaceState(null, "", location.pathname); // A reload shows how far the fix is.
}

async function approve({ currentTarget: button, detail }) {
  if (detail > 1) return; // the second half of a double tap on the previous page
  const { incident, plan, shown, steps, approved, answer = "approved", reason } = button.dataset;
  button.disabled = true;
  const response = await fetch(`../../incidents/${encodeURIComponent(incident)}/approval`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ plan, shown, steps: Number(steps) || undefined, answer, reason }),
  }).catch(() => null);
  if (response?.ok) return showApproval(approved);
  const problem = (await response?.json().catch(() => null))?.error?.problem ?? "the server did not answer";
  const refusal = document.getElementById("refusal");
  refusal.hidden = button.disabled = false;
  refusal.textContent = `The approval was not confirmed: ${problem}. Reload this page to see the current request.`;
  refusal.scrollIntoView({ block: "nearest" });
}

addEventListener("DOMContentLoaded", () => {
  document.querySelectorAll(".bar").forEach(keepCurrent);
  document.querySelectorAll("time").forEach(showLocally);
  document.querySelectorAll("button[data-plan]").forEach((button) => button.addEventListener("click", approve));
});
