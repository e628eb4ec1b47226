// What /demo does in the browser: starting the playback, the address, the clipboard, the full screen, and the field for a case number.
import { createElement as h, useEffect, useRef, useState } from "react";

const WRITE_AFTER_MS = 100; // browsers limit how often the address may change
const PAGE = `${import.meta.env.BASE_URL}demo`;
const COPIED_MS = 3000;

export function Playback({ cued, query, running, onPlay, onSkip }) {
  // A tab in the background waits, so that it costs the server nothing and its viewer misses nothing.
  useEffect(() => {
    if (!cued) return undefined;
    const start = () => {
      if (matchMedia("(prefers-reduced-motion: reduce)").matches) onSkip();
      else if (!document.hidden) onPlay();
    };
    start();
    document.addEventListener("visibilitychange", start);
    return () => document.removeEventListener("visibilitychange", start);
  }, [cued, query]);

  // The buttons that start a run are at the bottom. The page moves when one is pressed, not later when the run ends.
  useEffect(() => {
    if (!running) return;
    window.scrollTo(0, 0);
    document.getElementById("play")?.focus({ preventScroll: true });
  }, [running]);

  return null;
}

export function Sharing({ ready, query, seconds, presenting, onPresent }) {
  const [copied, setCopied] = useState(false);
  const at = seconds === null ? "" : `&at=${Math.ceil(seconds)}`;
  const path = `${PAGE}?${query}${at}${presenting ? "&present=1" : ""}`;

  useEffect(() => {
    if (!ready || !query) return undefined;
    const write = () => {
      if (location.pathname.replace(/\/$/, "") === PAGE) history.replaceState(history.state, "", path);
    };
    const timer = setTimeout(write, WRITE_AFTER_MS);
    return () => clearTimeout(timer);
  }, [ready, path]);

  const present = (wanted) => {
    onPresent(wanted);
    // Where the full screen is refused, the presentation fills the window.
    if (wanted) document.documentElement.requestFullscreen?.().catch(() => {});
    else if (document.fullscreenElement) document.exitFullscreen();
    window.scrollTo(0, 0);
    document.getElementById(wanted ? "play" : "present")?.focus({ preventScroll: true });
  };

  useEffect(() => {
    const key = (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || event.repeat) return;
      if (event.target.matches("input:not([type=range]), select, textarea")) return;
      if (event.key.toLowerCase() === "f") present(!presenting);
      if (event.key === "Escape" && presenting) present(false);
    };
    const left = () => !document.fullscreenElement && presenting && present(false);
    document.addEventListener("keydown", key);
    document.addEventListener("fullscreenchange", left);
    return () => {
      document.removeEventListener("keydown", key);
      document.removeEventListener("fullscreenchange", left);
    };
  }, [presenting]);

  const copy = async () => {
    try {
      await navigator.clipboard.writeText(location.origin + path);
      setCopied(true);
      setTimeout(() => setCopied(false), COPIED_MS);
    } catch {
      window.prompt("Copy this link:", location.origin + path); // plain HTTP has no clipboard
    }
  };

  const button = { type: "button", className: "secondary", disabled: !query };
  return h(
    "div",
    { className: "demo-sharing" },
    h("button", { ...button, id: "copy-link", onClick: copy, "aria-live": "polite" }, copied ? "Link copied" : "Copy link"),
    h(
      "button",
      { ...button, id: "present", onClick: () => present(!presenting), "aria-keyshortcuts": "F" },
      presenting ? "Stop presenting" : "Present",
      h("kbd", { "aria-hidden": true }, presenting ? "Esc" : "F"),
    ),
  );
}

// The text stays in the browser until the form is sent, so that a late answer of the server cannot replace it.
export function SeedField({ fieldId, seed, drawBelow, another, running, invalid }) {
  const input = useRef(null);
  const first = useRef(seed);
  const settled = useRef(seed); // any other text was typed or drawn, and has not been run yet

  useEffect(() => {
    if (running || input.current.value === settled.current) input.current.value = settled.current = seed;
  }, [seed, running]);

  useEffect(() => {
    const { form } = input.current;
    const sent = () => (settled.current = input.current.value);
    form.addEventListener("submit", sent);
    return () => form.removeEventListener("submit", sent);
  }, []);

  const typed = () => (settled.current = null);
  const draw = () => {
    input.current.value = Math.floor(Math.random() * drawBelow);
    typed();
  };
  return h(
    "div",
    { className: "seed-field" },
    h("input", {
      ref: input,
      id: fieldId,
      name: "seed",
      inputMode: "numeric",
      autoComplete: "off",
      maxLength: 40,
      defaultValue: first.current,
      onInput: typed,
      readOnly: running,
      "aria-invalid": invalid,
      "aria-describedby": `${fieldId}-note`,
    }),
    h("button", { type: "button", className: "secondary", onClick: draw, disabled: running }, another),
  );
}
