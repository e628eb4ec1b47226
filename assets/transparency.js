// What only the browser can do for /transparency and "Why?": draw the picture's lines, and open the details that a node links to.
import { createElement as h, useEffect, useLayoutEffect, useRef, useState } from "react";
import { useLocation } from "react-router";

const ARROW_PX = 6;
const PORT_SPACING_PX = 9; // between the ends of lines that arrive at the same node
const TITLE_DEPTH_PX = 30; // how far below its top a tall node is connected, so that the main path is straight

function measure(diagram) {
  const origin = diagram.getBoundingClientRect();
  const boxes = [...diagram.querySelectorAll("[data-node]")].map((node) => {
    const { left, top, width, height } = node.getBoundingClientRect();
    return [node.dataset.node, { x: left - origin.left, y: top - origin.top, width, height }];
  });
  return Object.fromEntries(boxes);
}

// Returns the curve from one box to another, and the point at which it ends.
function route(line, from, to, offset) {
  if (to.x < from.x + from.width) {
    const x = to.x + to.width / 2;
    return { curve: `M${x} ${from.y + from.height}V${to.y}`, x, y: to.y, angle: 90 };
  }
  const depth = (box) => (line.kind === "leads" ? Math.min(box.height / 2, TITLE_DEPTH_PX) : box.height / 2);
  const [startX, startY] = [from.x + from.width, from.y + depth(from)];
  const [x, y] = [to.x, to.y + depth(to) + offset];
  const middle = (startX + x) / 2;
  return { curve: `M${startX} ${startY}C${middle} ${startY} ${middle} ${y} ${x - 2} ${y}`, x, y, angle: 0 };
}

function drawn(line, lines, boxes, active) {
  const [from, to] = [boxes[line.source], boxes[line.target]];
  if (!from || !to) return null;
  const arriving = lines.filter((other) => other.target === line.target);
  const offset = (arriving.indexOf(line) - (arriving.length - 1) / 2) * PORT_SPACING_PX;
  const { curve, x, y, angle } = route(line, from, to, offset);
  const arrow = `M0 0l${-ARROW_PX} ${-ARROW_PX / 1.5}v${(2 * ARROW_PX) / 1.5}z`;
  return h(
    "g",
    {
      key: `${line.source} ${line.target}`,
      "data-kind": line.kind,
      "data-faded": Boolean(active) && active !== line.source && active !== line.target,
      style: { "--strength": line.strength },
    },
    h("path", { d: curve }),
    line.kind === "leads" && h("path", { d: arrow, className: "arrow", transform: `translate(${x} ${y}) rotate(${angle})` }),
  );
}

// Draws `lines` behind the nodes of its parent. Pointing at a node, or focusing it, fades the other nodes' lines.
export function Lines({ lines }) {
  const canvas = useRef(null);
  const [boxes, setBoxes] = useState({});
  const [active, setActive] = useState(null);
  useLayoutEffect(() => {
    const diagram = canvas.current.parentElement;
    const sizes = new ResizeObserver(() => setBoxes(measure(diagram)));
    const watch = () => {
      sizes.disconnect();
      for (const each of [diagram, ...diagram.querySelectorAll("[data-node]")]) sizes.observe(each);
    };
    watch();
    // The nodes of another recording may be rendered after its lines.
    const nodes = new MutationObserver((changes) => changes.some((each) => !canvas.current?.contains(each.target)) && watch());
    nodes.observe(diagram, { childList: true, subtree: true, attributeFilter: ["data-node"] });
    const listening = new AbortController();
    const listen = (type, listener) => diagram.addEventListener(type, listener, { signal: listening.signal });
    for (const type of ["pointerover", "focusin"]) listen(type, (event) => setActive(event.target.closest("[data-node]")?.dataset.node));
    for (const type of ["pointerleave", "focusout"]) listen(type, () => setActive(null));
    return () => (sizes.disconnect(), nodes.disconnect(), listening.abort());
  }, []);
  const paths = lines.map((line) => drawn(line, lines, boxes, active));
  return h("svg", { ref: canvas, className: "diagram-lines", "aria-hidden": true }, paths);
}

function reveal(element) {
  for (let fold = element.closest("details"); fold; fold = fold.parentElement.closest("details")) fold.open = true;
  const summary = element.querySelector(":scope > details:first-child > summary");
  // A click, unlike `open`, also asks the server for a statement's evidence.
  if (summary && !summary.parentElement.open) summary.click();
  if (!summary) element.tabIndex = -1;
  (summary ?? element).focus({ preventScroll: true });
  element.scrollIntoView();
}

export function RevealDetails({ tabPrefix }) {
  const { hash, key, search } = useLocation();
  const id = hash.slice(1) || (tabPrefix && tabPrefix + new URLSearchParams(search).get("tab"));
  useEffect(() => {
    if (!id) return;
    const look = () => {
      const element = document.getElementById(id);
      if (!element?.closest(".tab, .why-view")) return;
      loading.disconnect();
      reveal(element);
    };
    const loading = new MutationObserver(look);
    loading.observe(document.body, { childList: true, subtree: true });
    look();
    return () => loading.disconnect();
  }, [id, key]);
  return null;
}
