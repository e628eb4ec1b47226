// Applies the reader's theme and time zone to the card, and sends an approval to the API.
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

function showApproval(sentence) {
  const done = document.getElementById("approved");
  document.getElementById("request").remove();
  done.hidden = false;
  done.firstChild.textContent = sentence;
  done.firstChild.focus();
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
  document.querySelectorAll("time").forEach(showLocally);
  document.querySelectorAll("button[data-plan]").forEach((button) => button.addEventListener("click", approve));
});
