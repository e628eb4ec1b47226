// Shows a page with the state that was computed when it was built, until the server has sent the real state.
import { createElement as h, useContext, useEffect, useMemo, useState } from "react";
import { useLocation } from "react-router";
import { StateStoreContext } from "$/utils/context-registry";

const DATA_ID = "first-screen-state";

// Returns Reflex's store of states, with the values of `first` laid over it.
function overlay(store, first) {
  const states = Object.entries(JSON.parse(first)).map(([name, values]) => [name, { ...store.getSnapshot(name), ...values }]);
  const laid = Object.fromEntries(states);
  return { ...store, getSnapshot: (name) => laid[name] ?? store.getSnapshot(name) };
}

// Only the build has `built`. A browser reads the same text from the page, if the server has left it there.
export function FirstScreen({ built, ready, children }) {
  const store = useContext(StateStoreContext);
  const { search } = useLocation();
  const [opened] = useState(() => ({ search, first: import.meta.env.SSR ? built : document.getElementById(DATA_ID)?.textContent }));
  const [isMounted, setMounted] = useState(false);
  const [wasReady, setWasReady] = useState(false);
  useEffect(() => setMounted(true), []);
  if (ready && !wasReady) setWasReady(true);
  // A link to another recording must not keep this one's content.
  const first = ready || wasReady || search !== opened.search ? null : opened.first;
  const shown = useMemo(() => (first ? overlay(store, first) : store), [store, first]);
  // The server removes everything between the two templates, so nothing may be rendered there until React has taken over.
  return h(
    "fieldset",
    { className: "first-screen", role: "none", disabled: Boolean(first) && isMounted, "data-waiting": first && isMounted ? "" : undefined },
    h("template", { id: "first-screen-start" }),
    (first || isMounted) && h(StateStoreContext, { value: shown }, children),
    first && h("p", { className: "first-screen-notice" }, "Connecting to the server. The controls work once it answers."),
    first && h("script", { id: DATA_ID, type: "application/json", dangerouslySetInnerHTML: { __html: first } }),
    h("template", { id: "first-screen-end" }),
  );
}
