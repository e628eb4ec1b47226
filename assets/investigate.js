// The browser's part of the Investigate tab: the cursor, dragging over a time range, the search fields, and the first tab.
import { Fragment, createElement as h, useEffect, useLayoutEffect, useRef, useState } from "react";
import { useLocation, useNavigate } from "react-router";

const TYPING_PAUSE_MS = 300;
const MIN_DRAG_PIXELS = 8; // a shorter movement is a click or a tap
const MARKER_REACH_PERCENT = 1.5; // how near the cursor must be to an event
const MAX_UNBROKEN_CHARACTERS = 30; // a longer word may not fit on a line of a phone
const KEY_STEPS_PERCENT = { ArrowLeft: -1, ArrowRight: 1, PageDown: -10, PageUp: 10, Home: -100, End: 100 };

// Returns a function that changes parameters of the address. Like the links of the tab, it lets the filters apply to all rows.
function useSelect() {
  const navigate = useNavigate();
  return (changes, options) => {
    const query = new URLSearchParams(window.location.search);
    for (const [name, value] of Object.entries({ item: "", cite: "", open: "", ...changes })) {
      value ? query.set(name, value) : query.delete(name);
    }
    navigate({ search: query.toString() }, { preventScrollReset: true, ...options });
  };
}

export function Board({ axis, selection, focused, minSeconds, children }) {
  const board = useRef(null);
  const latest = useRef(null);
  const { key, search, state } = useLocation();
  const query = new URLSearchParams(search);
  latest.current = { axis, minSeconds, select: useSelect(), navigate: useNavigate() };

  useSteadyScrolling(board, key, selection);
  useEffect(() => listen(board.current, latest), []);
  useEffect(() => showCursor(board.current, axis, null), [axis.start, axis.end]);
  useEffect(() => highlight(board.current, query.get("q") ?? ""), [selection, axis.end]);
  useEffect(() => {
    for (const id of query.get("open")?.split(",") ?? []) rowOf(id)?.querySelector("details").toggleAttribute("open", true);
  }, []);
  useEffect(() => {
    if (focused && !state?.toggled && (query.get("item") === focused || query.has("cite"))) reveal(rowOf(focused));
  }, [focused, key]);

  const style = { "--onset": `${axis.onset}%`, "--alert": `${axis.alert}%` };
  return h("div", { ref: board, id: "board", className: "panel", style, "data-alert-first": axis.alert < axis.onset }, children);
}

// If a filter made the page shorter, the browser would scroll up. So the board keeps reaching to the end of the window.
function useSteadyScrolling(board, addressKey, shownSelection) {
  const awaitsData = useRef(false);
  useLayoutEffect(() => {
    const visibleHeight = window.innerHeight - board.current.getBoundingClientRect().top;
    board.current.style.minHeight = window.scrollY > 0 ? `${Math.max(0, visibleHeight)}px` : "";
    awaitsData.current = true;
  }, [addressKey]);
  useLayoutEffect(() => {
    if (!awaitsData.current) return;
    awaitsData.current = false;
    const control = document.activeElement;
    const isCollapsedAbove = control.matches(".lane-more") && control.getBoundingClientRect().top < 0;
    const isOutOfSight = board.current.lastElementChild.getBoundingClientRect().bottom < window.innerHeight / 4;
    if (isCollapsedAbove || isOutOfSight) board.current.style.minHeight = "";
    if (isCollapsedAbove) control.scrollIntoView({ block: "center" });
  }, [shownSelection]);
}

// Marks the words of the log search in the lines that it found.
function highlight(board, search) {
  const words = search.toLowerCase().split(/[\s|]+/).filter(Boolean);
  const ranges = [...board.querySelectorAll("#lane-logs code")].flatMap((code) =>
    words.flatMap((word) => {
      const start = code.textContent.toLowerCase().indexOf(word);
      if (start < 0) return [];
      const [[startContainer, startOffset], [endContainer, endOffset]] = [placeIn(code, start), placeIn(code, start + word.length)];
      return new StaticRange({ startContainer, startOffset, endContainer, endOffset });
    }),
  );
  window.CSS.highlights?.set("log-search", new Highlight(...ranges));
}

// Returns the text node, and the offset in it, at which an element's text has reached the given length.
function placeIn(element, length) {
  const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  while (texts.nextNode() && length > texts.currentNode.length) length -= texts.currentNode.length;
  return [texts.currentNode, length];
}

const rowOf = (id) => document.getElementById(`item-${id}`);

function reveal(row) {
  if (!row) return;
  row.querySelector("details").open = true;
  if (row.contains(document.activeElement)) return; // the reader is already there
  row.querySelector("summary").focus({ preventScroll: true });
  row.scrollIntoView({ block: row.offsetHeight > window.innerHeight / 2 ? "start" : "center" });
}

const clamped = (percent) => Math.min(100, Math.max(0, percent));
const secondsAt = (axis, percent) => axis.start + ((axis.end - axis.start) * percent) / 100;
const clockAt = (axis, percent) =>
  new Date(1000 * secondsAt(axis, percent)).toLocaleTimeString("en-GB", { timeZone: axis.zone });

function readingAt(plot, percent) {
  const { readings, first, step } = plot.dataset;
  if (readings !== undefined) return readings.split("|")[Math.round((percent - first) / step)] ?? "";
  const near = [...plot.querySelectorAll("[data-at]")].filter(({ dataset }) => Math.abs(dataset.at - percent) < MARKER_REACH_PERCENT);
  return near.length > 1 ? `${near[0].dataset.text} and ${near.length - 1} more` : (near[0]?.dataset.text ?? "");
}

// Draws the cursor at `percent`, or hides it if that is null. With an `anchor`, it also marks the range between the two.
function showCursor(board, axis, percent, anchor = null) {
  board.toggleAttribute("data-cursor", percent !== null);
  board.toggleAttribute("data-range", percent !== null && anchor !== null);
  if (percent === null) return;
  const [from, to] = [Math.min(percent, anchor ?? percent), Math.max(percent, anchor ?? percent)];
  for (const [name, value] of Object.entries({ cursor: percent, from, to })) board.style.setProperty(`--${name}`, `${value}%`);
  board.dataset.cursor = percent > 50 ? "right" : "left";
  const time = from < to ? `${clockAt(axis, from)} to ${clockAt(axis, to)}` : clockAt(axis, percent);
  for (const plot of board.querySelectorAll(".lane-plot")) {
    plot.querySelector(".lane-reading").textContent = plot.id === "time-axis" ? time : readingAt(plot, percent);
  }
  const slider = board.querySelector("#time-axis");
  slider.setAttribute("aria-valuenow", Math.round(percent));
  slider.setAttribute("aria-valuetext", time);
}

function listen(board, latest) {
  const stop = new AbortController();
  const on = (type, listener) => board.addEventListener(type, listener, { signal: stop.signal });
  let cursor = null;
  let anchor = null; // where the marked range begins
  let press = null; // the plot on which the pointer is down, and where

  function move(to, from = null) {
    [cursor, anchor] = [to, from];
    showCursor(board, latest.current.axis, cursor, anchor);
  }

  function selectRange() {
    const { axis, minSeconds, select } = latest.current;
    const [from, to] = [anchor, cursor].map((percent) => Math.round(secondsAt(axis, percent))).sort((a, b) => a - b);
    const start = Math.min(from, Math.floor(axis.end) - minSeconds);
    select({ from: start, to: Math.max(to, start + minSeconds) });
    move(null);
  }

  function percentOf(plot, x) {
    const { left, width } = plot.getBoundingClientRect();
    return clamped((100 * (x - left)) / width);
  }

  on("pointerdown", ({ target, button, clientX, pointerId }) => {
    const plot = target.closest(".lane-plot");
    if (!plot || button !== 0) return;
    press = { plot, x: clientX, href: target.dataset.href };
    plot.setPointerCapture(pointerId);
    move(percentOf(plot, clientX));
  });
  on("pointermove", ({ target, clientX }) => {
    const plot = press?.plot ?? target.closest(".lane-plot");
    const isDragging = press && Math.abs(clientX - press.x) >= MIN_DRAG_PIXELS;
    move(plot && percentOf(plot, clientX), isDragging ? percentOf(plot, press.x) : null);
  });
  on("pointerup", () => {
    if (press && anchor !== null) selectRange();
    else if (press?.href) latest.current.navigate(press.href, { preventScrollReset: true });
    press = null;
  });
  // The address lists the open rows, so that the server keeps them on the page when a new summary ranks them lower.
  on("click", ({ target }) => {
    const toggled = target.closest(".item > details > summary")?.parentElement;
    if (!toggled) return;
    const open = [...board.querySelectorAll(".item > details")].filter((each) => each.open !== (each === toggled));
    const query = new URLSearchParams(window.location.search);
    const changes = { item: query.get("item"), cite: query.get("cite"), open: open.map((each) => each.parentElement.dataset.item).join() };
    latest.current.select(changes, { replace: true, state: { toggled: true } });
  });
  on("pointercancel", () => {
    press = null;
    move(null);
  });
  on("pointerleave", ({ pointerType }) => pointerType === "mouse" && move(null)); // after a tap, the cursor stays
  on("focusout", ({ target }) => target.id === "time-axis" && !press && move(null));
  on("keydown", (event) => {
    if (event.target.id !== "time-axis" || event.altKey || event.ctrlKey || event.metaKey) return;
    const { axis, select } = latest.current;
    const from = cursor ?? clamped(axis.onset);
    if (event.key in KEY_STEPS_PERCENT) move(clamped(from + KEY_STEPS_PERCENT[event.key]), event.shiftKey ? (anchor ?? from) : null);
    else if (event.key === "Enter" && anchor !== null) selectRange();
    else if (event.key === "Escape" && anchor !== null) move(cursor);
    else if (event.key === "Escape" && new URLSearchParams(window.location.search).has("from")) select({ from: "", to: "" });
    else return;
    event.preventDefault();
  });
  return () => stop.abort();
}

// The field keeps its own text, so no update from the server can discard what is being typed.
export function SearchField({ name, label, hint, maxLength }) {
  const field = useRef(null);
  const timer = useRef(null);
  const select = useSelect();
  const { search, state } = useLocation();
  const inAddress = new URLSearchParams(search).get(name) ?? "";

  useEffect(() => {
    if (timer.current === null && field.current.value.trim() !== inAddress) field.current.value = inAddress; // such as after Back
  }, [inAddress]);
  useEffect(() => () => clearTimeout(timer.current), []);

  function apply() {
    clearTimeout(timer.current);
    timer.current = null;
    const text = field.current.value.trim();
    // One search is one entry in the history, however often the typing paused.
    if (text !== inAddress) select({ [name]: text }, { replace: state?.typedIn === name, state: { typedIn: name } });
  }

  return h("input", {
    ref: field,
    name,
    type: "search",
    placeholder: hint,
    "aria-label": label,
    autoComplete: "off",
    autoCapitalize: "off",
    spellCheck: false,
    maxLength,
    onChange: () => (clearTimeout(timer.current), (timer.current = setTimeout(apply, TYPING_PAUSE_MS))),
    onKeyDown: ({ key }) => key === "Enter" && apply(),
  });
}

export function Wrappable({ text }) {
  return h(Fragment, null, ...text.split(/(\s+)/).flatMap(wrappableWord));
}

function wrappableWord(word) {
  if (word.length > MAX_UNBROKEN_CHARACTERS) return word.match(/[^_,.{/]*[_,.{/]*/g).flatMap((piece) => (piece ? [piece, h("wbr")] : []));
  return /[^\w\s]./.test(word) ? h("span", { className: "unbroken" }, word) : word; // browsers wrap after some punctuation
}
