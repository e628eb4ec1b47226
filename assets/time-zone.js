// The choice of time zone. It is stored in the browser, and Reflex's client sends it with every event.
import { createElement as h, useEffect, useRef, useState } from "react";

const KEY = "time-zone"; // also read in web/ui/reflex_internals.py and web/views/card/card.js

function option(zone) {
  const parts = new Intl.DateTimeFormat("en", { timeZone: zone, timeZoneName: "longOffset" }).formatToParts();
  const offset = parts.find(({ type }) => type === "timeZoneName").value.replace("GMT", "UTC");
  // The city comes first, so that typing its name selects it.
  return { zone, region: zone.split("/")[0], label: `${zone.split("/").pop().replaceAll("_", " ")} (${offset})` };
}

function zonesByRegion(currentName) {
  const zones = Intl.supportedValuesOf("timeZone").filter((zone) => zone.includes("/"));
  const options = zones.map(currentName).map(option).sort((a, b) => a.label.localeCompare(b.label));
  return [...new Set(options.map(({ region }) => region))].sort().map((region) =>
    h(
      "optgroup",
      { key: region, label: region },
      options.filter((each) => each.region === region).map(({ zone, label }) => h("option", { key: zone, value: zone }, label)),
    ),
  );
}

export function TimeZoneForm({ currentNames, onChanged }) {
  const currentName = (zone) => currentNames[zone] ?? zone;
  const [choices, setChoices] = useState(null); // hundreds of options, so they are listed when they are first needed
  const [chosen, choose] = useState("");
  const form = useRef(null);
  useEffect(() => {
    const dialog = form.current.closest("dialog");
    const opened = new MutationObserver(() => {
      choose(localStorage.getItem(KEY) ?? "");
      const own = currentName(Intl.DateTimeFormat().resolvedOptions().timeZone);
      setChoices((listed) => listed ?? { own, regions: zonesByRegion(currentName) });
    });
    opened.observe(dialog, { attributeFilter: ["open"] });
    const changedInOtherTab = ({ key }) => key === KEY && onChanged();
    addEventListener("storage", changedInOtherTab);
    return () => (opened.disconnect(), removeEventListener("storage", changedInOtherTab));
  }, []);
  const onSubmit = (event) => {
    event.preventDefault();
    if (chosen) localStorage.setItem(KEY, chosen);
    else localStorage.removeItem(KEY);
    form.current.closest("dialog").close();
    onChanged();
  };
  return h(
    "form",
    { ref: form, className: "control-form", onSubmit },
    h(
      "label",
      { className: "wide" },
      h("span", null, "Show times in"),
      h(
        "select",
        { value: chosen, onChange: ({ target }) => choose(target.value) },
        h("option", { value: "" }, choices ? `Browser's time zone (${choices.own})` : "Browser's time zone"),
        h("option", { value: "UTC" }, "UTC"),
        choices?.regions,
      ),
    ),
    h("p", { className: "muted wide" }, "Your choice applies to all pages in this browser. Notifications and downloads do not change."),
    h("button", { type: "submit", className: "primary" }, "Apply"),
  );
}
