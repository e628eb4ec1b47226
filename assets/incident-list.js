// The browser's part of the incident list: the selection, the keyboard, and rows that stand still under the pointer.
import { useEffect, useLayoutEffect, useReducer, useRef, useSyncExternalStore } from "react";

const HOLD_MS = 2000; // rows keep their places for so long after the pointer or a key was last used in the list
const LONGEST_HOLD_MS = 8000; // but a new incident never waits longer than this
const SETTLE_MS = 600; // a button that has just moved ignores taps for about a person's reaction time
const ROWS = ".incident-rows";

let selected = new Map(); // the last known row of each selected incident, by id
let anchor = null; // the id from which a shift-click selects
let handled = 0; // how many of the viewer's commands have been removed from the selection
const listeners = new Set();
const subscribe = (listener) => (listeners.add(listener), () => listeners.delete(listener));
const snapshot = () => selected;
const useSelected = () => useSyncExternalStore(subscribe, snapshot, snapshot);

function select(rows, on) {
  if (!rows.length) return;
  selected = new Map(selected);
  for (const row of rows) on ? selected.set(row.id, row) : selected.delete(row.id);
  listeners.forEach((listener) => listener());
}

// A command changes only what is shown, so a row that a search, a page or a closed section hides leaves the selection.
function deselectHidden() {
  if (!selected.size) return;
  const shown = new Set(elements().map(idOf));
  select([...selected.values()].filter(({ id }) => !shown.has(id)), false);
}

const clear = () => select([...selected.values()], false);
const isSelectable = (row) => !row.practice && row.group !== "over";
function actionOf(row) {
  if (row.asks) return "review";
  return row.needs_acknowledgement || ["needs_you", "low"].includes(row.group) ? "acknowledge" : "";
}

// The selected incidents. Those that the last of the viewer's `commands` has `finished` leave the selection.
export function useSelection(finished, commands) {
  const rows = [...useSelected().values()];
  useEffect(() => {
    if (commands !== handled) select(rows.filter(({ id }) => finished.includes(id)), false);
    handled = commands;
  }, [commands]);
  return {
    ids: rows.map(({ id }) => id).join(" "),
    size: rows.length,
    titles: rows.map(({ title }) => title),
    firing: rows.reduce((sum, { firing }) => sum + firing, 0),
  };
}

// The sections to draw, each with its rows. While they are held, texts are updated but nothing changes its place.
// The row of the `outage` becomes a large card, except in a search. Mine only removes rows.
export function useSections(sections, listed, address, outage, plot) {
  const isOverview = ["/ops", "/ops?mine=1"].includes(address);
  const rows = listed.map((row) => (row.id === outage.id && isOverview ? { ...row, large: true, outage, plot } : row));
  const chosen = useSelected();
  const [, redraw] = useReducer((count) => count + 1, 0);
  const list = useRef({ layout: [], address, usedAt: 0, staleSince: 0, moved: new Set(), focused: null }).current;
  const now = Date.now();
  const current = new Map(rows.map((row) => [row.id, row]));
  const wanted = arranged(sections, rows);
  const [before, after] = [places(list.layout), places(wanted)];
  const differs = before.join() !== after.join();

  list.staleSince = differs ? list.staleSince || now : 0;
  const heldFor = Math.min(list.usedAt + HOLD_MS, list.staleSince + LONGEST_HOLD_MS) - now;
  const held = differs && heldFor > 0 && address === list.address;
  if (!held) {
    if (differs && before.length && address === list.address) {
      const moved = wanted.flatMap((each) => each.rows).filter((_, index) => after[index] !== before[index]);
      list.moved = new Set(moved.map(({ id }) => id));
    }
    Object.assign(list, { layout: wanted, address, staleSince: 0 });
  }

  useEffect(() => listen(list), []);
  useEffect(() => {
    if (!held) return;
    const timer = setTimeout(redraw, heldFor);
    return () => clearTimeout(timer);
  });
  useEffect(() => {
    if (!list.moved.size) return;
    const timer = setTimeout(() => ((list.moved = new Set()), redraw()), SETTLE_MS);
    return () => clearTimeout(timer);
  }, [list.moved]);
  useEffect(() => {
    // The large card is a new object at each render, so only the server's own rows show what has changed.
    const changed = listed.filter((row) => selected.has(row.id) && selected.get(row.id) !== row);
    select(changed.filter(isSelectable), true);
    select(changed.filter((row) => !isSelectable(row)), false);
  });
  useLayoutEffect(deselectHidden);
  useLayoutEffect(() => {
    // A row that moves to another section is a new element, which has lost the focus.
    if (list.focused && !list.focused.isConnected && document.activeElement === document.body) {
      focusRow(elements().find((each) => idOf(each) === idOf(list.focused)), { preventScroll: true });
    }
  });

  return list.layout.map((section) => {
    const shown = section.rows.map((placed) => {
      const row = current.get(placed.id) ?? placed;
      // A held row may lose its button, but never gets another one.
      const action = current.has(row.id) && actionOf(row) === actionOf(placed) ? actionOf(row) : "";
      const { large = false, folded, outage, plot } = Boolean(row.large) === Boolean(placed.large) ? { ...row, folded: placed.folded } : placed;
      return { ...row, large, folded, outage, plot, action, selectable: isSelectable(row), selected: chosen.has(row.id), moved: list.moved.has(row.id) };
    });
    const [open, older] = [false, true].map((folded) => shown.filter((row) => row.folded === folded));
    const states = new Set(open.filter((row) => row.selectable).map((row) => row.selected));
    if (states.size && section.total > section.shown) states.add(false); // rows that are not listed are not selected
    return { ...section, rows: open, older, selected: states.size > 1 ? "mixed" : [...states].join() };
  });
}

function arranged(sections, rows) {
  let end = 0;
  return sections.map((section) => ({ ...section, key: section.label, rows: rows.slice(end, (end += section.shown)) }));
}

const places = (layout) =>
  layout.flatMap(({ key, rows }) => rows.map((row) => [key, row.id, actionOf(row), row.large, row.folded].join()));
const elements = (within = document) => [...within.querySelectorAll(`${ROWS} li:not(details:not([open]) li)`)];
const idOf = (element) => element?.closest("li")?.dataset.incident;
const focusRow = (element, options) => element?.querySelector(".select, .incident-title").focus(options);

function toggle(list, element, { shiftKey }) {
  const placed = new Map(list.layout.flatMap((section) => section.rows).map((row) => [row.id, row]));
  const rows = elements().map((each) => placed.get(idOf(each))).filter((row) => row && isSelectable(row));
  const ids = idOf(element) ? [idOf(element)] : elements(element.closest("section")).map(idOf);
  let rowsToSet = rows.filter(({ id }) => ids.includes(id));
  const on = rowsToSet.some(({ id }) => !selected.has(id));
  const ends = [anchor, idOf(element)].map((end) => rows.findIndex(({ id }) => id === end));
  if (shiftKey && !ends.includes(-1)) rowsToSet = rows.slice(Math.min(...ends), Math.max(...ends) + 1);
  anchor = idOf(element);
  select(rowsToSet, on);
}

function pressed(list, event) {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
  if (key === "Escape" && closeFilters()) return;
  if (target.closest("input, textarea, select")) return;
  const step = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 }[key];
  const row = target.closest(`${ROWS} li`);
  if (key === "/") document.querySelector(".incident-search [name=q]")?.focus();
  else if (key === "Escape") clear();
  else if (row && key.toLowerCase() === "x") toggle(list, row, event);
  else if (key === "a" && !event.repeat) acknowledge(row);
  else if (step && (row || key.length === 1)) {
    const next = elements()[elements().indexOf(row) + step];
    const both = list.layout.flatMap(({ rows }) => rows).filter(({ id }) => id === idOf(row) || id === idOf(next));
    if (event.shiftKey) select(both.filter(isSelectable), true);
    focusRow(next);
  } else return;
  event.preventDefault();
}

// Presses the button of the selection, or else that of the row with the focus. A visitor is asked to sign in.
function acknowledge(row) {
  const button = selected.size ? document.querySelector("#selection [data-acknowledges]") : row?.querySelector(".incident-next > button");
  button?.click();
}

function closeFilters() {
  const filters = document.querySelector(".incident-search details[open]");
  filters?.removeAttribute("open");
  return filters;
}

function listen(list) {
  const stop = new AbortController();
  const on = (type, listener) => document.addEventListener(type, listener, { signal: stop.signal });
  for (const type of ["pointermove", "pointerdown", "keydown"]) {
    on(type, ({ target }) => target.closest?.(ROWS) && (list.usedAt = Date.now()));
  }
  document.addEventListener("toggle", deselectHidden, { signal: stop.signal, capture: true }); // it does not bubble
  on("focusin", ({ target }) => (list.focused = target.closest(`${ROWS} li`)));
  on("keydown", (event) => pressed(list, event));
  on("click", (event) => {
    if (event.target.closest(`${ROWS} .select`)) toggle(list, event.target, event);
    if (event.target.closest("[data-skips-to-incident]")) elements()[0]?.querySelector(".incident-title").focus();
    if (event.target.closest("[data-deselects]")) clear();
    if (!event.target.closest(".incident-search details")) closeFilters();
  });
  return () => (stop.abort(), clear());
}
