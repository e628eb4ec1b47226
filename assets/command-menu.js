// The command menu. Ctrl-K opens it on every page, and ? opens it with the keyboard shortcuts.
import { Fragment, createElement as h, useEffect, useRef, useState } from "react";
import { useNavigate } from "react-router";

const BUTTONS = {
  "Declare an incident": ".page-title .declare",
  "Run a demo incident": ".demo-button button",
  "Stop or allow all actions": ".bar .stop",
  "Switch between light and dark": ".bar .theme",
  "Change the time zone": '[data-opens="time-zone"]',
};
const SHORTCUTS = [
  ["Ctrl-K or ⌘K", "Open the command menu"],
  ["?", "Show these shortcuts"],
  ["/", "Search the incident list"],
  ["j and k", "Move to the next or previous incident"],
  ["x", "Select the incident"],
  ["a", "Acknowledge the incident, or all selected incidents"],
  ["Escape", "Close a dialog, or clear the selection"],
];

export function CommandMenu({ pages, children }) {
  const [shown, show] = useState("");
  useEffect(() => {
    const pressed = (event) => {
      if (document.querySelector("dialog[open]:not(.commands)")) return;
      if ((event.ctrlKey || event.metaKey) && event.key?.toLowerCase() === "k") show("commands");
      else if (event.key === "?" && !event.target.closest("input, textarea, select")) show("shortcuts");
      else return;
      event.preventDefault();
    };
    document.addEventListener("keydown", pressed);
    return () => document.removeEventListener("keydown", pressed);
  }, []);
  const button = { type: "button", className: "icon-button commands-button", title: "Commands (Ctrl-K)", "aria-haspopup": "dialog" };
  return h(
    Fragment,
    null,
    h("button", { ...button, onClick: () => show("commands") }, children, h("span", { className: "sr-only" }, "Commands")),
    shown === "commands" && h(Dialog, { title: "Commands", show }, h(Commands, { pages, show })),
    shown === "shortcuts" && h(Dialog, { title: "Keyboard shortcuts", show }, h(Shortcuts)),
  );
}

function Dialog({ title, show, children }) {
  const ref = useRef(null);
  useEffect(() => {
    if (!ref.current.open) ref.current.showModal();
    ref.current.querySelector("input")?.focus();
  }, []);
  const close = h("button", { type: "button", className: "quiet-button", "data-closes": "" }, "Close");
  return h(
    "dialog",
    { ref, className: "commands", "aria-label": title, onClose: () => show("") },
    h("div", { className: "panel-head" }, h("h2", null, title), close),
    children,
  );
}

function Commands({ pages, show }) {
  const [typed, setTyped] = useState("");
  const [place, setPlace] = useState(0);
  const navigate = useNavigate();
  const search = typed.trim();
  const commands = [
    ...Object.entries(pages).map(([href, label]) => [label, () => navigate(href)]),
    ...Object.entries(BUTTONS)
      .filter(([, selector]) => document.querySelector(selector))
      .map(([label, selector]) => [label, () => document.querySelector(selector)?.click()]),
    ["Keyboard shortcuts", () => show("shortcuts")],
  ].filter(([label]) => search.toLowerCase().split(/\s+/).every((word) => label.toLowerCase().includes(word)));
  if (search) commands.push([`Search incidents for “${search}”`, () => navigate(`/ops?q=${encodeURIComponent(search)}`)]);

  const run = (event, [, action]) => {
    event.target.closest("dialog").close();
    show("");
    action();
  };
  const onKeyDown = (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) setPlace((place + step + commands.length) % commands.length);
    else if (event.key === "Enter" && !event.nativeEvent.isComposing) run(event, commands[place]);
    else return;
    event.preventDefault();
  };
  useEffect(() => void document.getElementById(`command-${place}`)?.scrollIntoView({ block: "nearest" }), [place]);
  const option = (command, number) => {
    const state = { id: `command-${number}`, role: "option", "aria-selected": number === place };
    return h("li", { ...state, key: command[0], onClick: (event) => run(event, command) }, command[0]);
  };
  return h(
    Fragment,
    null,
    h("input", {
      role: "combobox",
      placeholder: "Type a command, or search incidents",
      "aria-label": "Command",
      "aria-expanded": true,
      "aria-controls": "command-list",
      "aria-activedescendant": `command-${place}`,
      autoComplete: "off",
      value: typed,
      onChange: ({ target }) => (setTyped(target.value), setPlace(0)),
      onKeyDown,
    }),
    h("ul", { id: "command-list", role: "listbox", "aria-label": "Matching commands" }, commands.map(option)),
  );
}

const Shortcuts = () =>
  h("dl", null, SHORTCUTS.map(([keys, effect]) => h("div", { key: keys }, h("dt", null, h("kbd", null, keys)), h("dd", null, effect))));
