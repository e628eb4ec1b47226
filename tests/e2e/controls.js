// The browser's part of controls.py: it finds controls, presses one, and waits for the page to react.
(() => {
  const CONTROLS = `a[href], button, summary, select, input:is([type=checkbox], [type=radio], [type=range]),
    [role=button], [role=checkbox], [role=switch], [role=tab], [role=option], [role=menuitem]`;
  const MAX_ANSWER_MS = 2000; // an event that changes nothing may get no answer
  const MAX_LOAD_MS = 20000;
  const MAX_FRAMES = 10; // a page that plays something never rests
  const traffic = { sentAt: 0, heardAt: 0, count: 0, askedPath: null, isLoading: false };

  window.WebSocket = class extends WebSocket {
    constructor(...options) {
      super(...options);
      this.addEventListener("message", ({ data }) => {
        traffic.heardAt = performance.now();
        traffic.count += 1;
        if (/"is_hydrated\w*": ?true/.test(data)) traffic.isLoading = false;
      });
    }
    send(data) {
      if (String(data).includes('["event"')) traffic.sentAt = performance.now();
      if (/on_load_internal|hydrate_and_load/.test(data)) Object.assign(traffic, { askedPath: location.pathname, isLoading: true });
      super.send(data);
    }
  };
  window.print = () => {};

  const withoutNumbers = (text) => text.replace(/[\w-]*\d[\w.,-]*/g, "#").replace(/\s+/g, " ").trim().slice(0, 50);

  const screenOf = ({ pathname, search }) => `${pathname} ${new URLSearchParams(search).get("tab") ?? ""}`;

  // Controls with the same name are pressed once: those in similar rows of a list, and links to the same other screen.
  function nameOf(control) {
    if (control.pathname && screenOf(control) !== screenOf(location)) {
      return `frame: link to ${withoutNumbers(screenOf(control).replace(/^(.manual).*/, "$1"))}`;
    }
    const row = control.closest("li, tr, svg");
    const isRepeated = row && !control.closest("nav, dialog, [role=tablist]");
    const label = (!control.options && control.textContent) || (control.options && control.name) || control.labels?.[0]?.textContent || control.ariaLabel || control.name || "";
    const isData = isRepeated && (control.tagName !== "BUTTON" || !control.textContent || control.children.length > 1);
    const flags = isRepeated ? Object.keys(row.dataset).filter((key) => row.dataset[key] === "true" && key !== "moved") : [];
    const place = (row ?? control).parentElement.closest("dialog, [id]:not([id^=_r_])");
    const shape = control.getAttribute("class") ?? "";
    const what = [place?.id || place?.ariaLabel || "", control.localName, isData ? shape : label, ...flags];
    return (control.closest("main") ? "" : "frame: ") + what.map(withoutNumbers).join(" > ");
  }

  function findControls() {
    const within = [...document.querySelectorAll("dialog:modal")].at(-1) ?? document;
    const usable = [...within.querySelectorAll(CONTROLS)].filter(
      (control) =>
        control.checkVisibility({ visibilityProperty: true }) &&
        !control.matches(":disabled, [aria-disabled=true], [inert] *") &&
        !/^(Starting|Working).*…$/.test(control.textContent) &&
        (control.origin ?? location.origin) === location.origin,
    );
    return new Map(usable.map((control) => [nameOf(control), control]));
  }

  function setValue(field, value) {
    Object.getOwnPropertyDescriptor(Object.getPrototypeOf(field), "value").set.call(field, value);
    for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
  }

  // Without this, the browser would not send the form.
  function fillRequiredFields(form, stub) {
    const tomorrow = new Date(Date.now() + 86400000).toISOString();
    const values = { url: stub, email: "ada@example.com", number: "1", time: "09:00", date: tomorrow.slice(0, 10), "datetime-local": tomorrow.slice(0, 16) };
    for (const field of form.querySelectorAll(":is(input, textarea, select):invalid")) {
      if (["checkbox", "radio"].includes(field.type)) field.click();
      else if (field.options) setValue(field, [...field.options].at(-1)?.value);
      else if (/url|address|host|endpoint/.test(field.name)) setValue(field, stub);
      else if (field.type !== "file") setValue(field, values[field.type] ?? "some-typed-words");
    }
  }

  function isLoading() {
    if (!window.__reactRouterContext) return document.readyState === "loading";
    const isNavigating = window.__reactRouterDataRouter?.state.navigation.state !== "idle";
    return isNavigating || traffic.isLoading || traffic.askedPath !== location.pathname;
  }

  function isUnanswered() {
    const isBusy = traffic.heardAt < traffic.sentAt || document.querySelector("[type=submit][aria-disabled=true]");
    return isBusy && performance.now() < traffic.sentAt + MAX_ANSWER_MS;
  }

  async function settle() {
    const loadBy = performance.now() + MAX_LOAD_MS;
    const isWaiting = () => (isLoading() || isUnanswered()) && performance.now() < loadBy;
    for (let frames = 0, count = -1; isWaiting() || (count !== traffic.count && frames++ < MAX_FRAMES); ) {
      while (isWaiting()) await new Promise((resolve) => setTimeout(resolve, 20));
      count = traffic.count;
      await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    }
  }

  // Folds come first, because they change nothing, and then what may change or leave the page.
  function rankOf(control) {
    if (control.matches("summary, select, input, [role=checkbox], [aria-haspopup]")) return 0;
    return control.form && control.type === "submit" ? 3 : control.matches("a") ? 2 : 1;
  }

  window.pageControls = {
    async list() {
      await settle();
      return Object.fromEntries([...findControls()].map(([name, control]) => [name, rankOf(control)]));
    },
    async press(name, stub) {
      const control = findControls().get(name);
      if (!control) return false;
      control.focus({ preventScroll: true });
      if (control.form && control.type === "submit") fillRequiredFields(control.form, stub);
      if (control.options) setValue(control, control.options[(control.selectedIndex + 1) % control.length]?.value);
      else if (control.type === "range") setValue(control, control.value === control.max ? control.min : control.max);
      else control.dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true }));
      return true;
    },
  };
})();
