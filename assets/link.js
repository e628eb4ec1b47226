// The state of the connection to the server, measured in the browser: a server that is gone cannot report itself.
import { createElement as h, useEffect, useRef, useState } from "react";

const PING_EVERY_MS = 5000;
const PATIENCE_MS = 9000; // two pings without an answer

const WORDS = { connecting: "Connecting", live: "Live", stale: "Stale", error: "Disconnected" };

// Polls while the tab is visible, `pauseMs` after each answer. The server handles a tab's events in order, so the answer
// to a ping shows that everything before it has been handled, refused or lost. Until then, only the ping is repeated.
function usePolling({ isOn = true, firstMs, pauseMs, answered, onPing, onPoll, onAnswer, onSilence }) {
  const receive = useRef(null);
  useEffect(() => {
    if (!isOn) return undefined;
    let sent = null; // when the poll that has no answer yet was sent
    let timer;
    const schedule = (ms) => (clearTimeout(timer), (timer = setTimeout(poll, ms)));
    const poll = () => {
      schedule(PING_EVERY_MS);
      if (document.hidden) return;
      const now = performance.now();
      if (sent === null) {
        sent = now;
        onPoll?.();
      } else {
        onSilence?.(now - sent);
      }
      onPing(now);
    };
    const resume = () => sent === null && poll();
    receive.current = (ping) => {
      // After a reload, the server first repeats its last answer, which has the time of the earlier page.
      if (sent === null || ping < sent || ping > performance.now()) return;
      sent = null;
      onAnswer?.(performance.now() - ping);
      schedule(pauseMs);
    };
    schedule(firstMs ?? pauseMs);
    document.addEventListener("visibilitychange", resume);
    return () => {
      receive.current = null;
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", resume);
    };
  }, [isOn, pauseMs]);
  useEffect(() => receive.current?.(answered), [answered]);
}

export function Every({ seconds, answered, onTick, onPing }) {
  usePolling({ pauseMs: seconds * 1000, answered, onPing, onPoll: onTick });
  return null;
}

export function Link({ failure, loaded, trouble, answered, onPing }) {
  const [latency, setLatency] = useState(null);
  const [silence, setSilence] = useState(0);
  const connected = loaded && !failure;
  const onAnswer = (ms) => {
    setLatency(ms);
    setSilence(0);
  };
  const onSilence = (ms) => {
    if (ms < PATIENCE_MS) return;
    setSilence(ms);
    // Reflex tries again by itself after most breaks; this asks it to after the others.
    document.dispatchEvent(new Event("visibilitychange"));
  };
  useEffect(() => onAnswer(null), [connected]);
  usePolling({ isOn: connected, firstMs: 0, pauseMs: PING_EVERY_MS, answered, onPing, onAnswer, onSilence });

  const state = failure ? "error" : !loaded ? (trouble ? "error" : "connecting") : silence ? "stale" : trouble ? "error" : "live";
  const reason = failure
    ? `${failure}; trying again, what is shown may be old`
    : silence
      ? `no answer for ${Math.round(silence / 1000)} s, what is shown may be old`
      : state === "error"
        ? trouble
        : "";
  useEffect(() => {
    document.documentElement.dataset.link = state;
    return () => delete document.documentElement.dataset.link;
  }, [state]);

  const word = trouble && !failure && state === "error" ? "Error" : WORDS[state];
  return h(
    "div",
    { className: "link", id: "connection", "data-state": state },
    h("span", { className: "dot", "aria-hidden": true }),
    h(
      "span",
      { role: "status" },
      h("strong", null, word),
      reason ? h("span", { className: "link-reason" }, `: ${reason}`) : null,
    ),
    state === "live"
      ? h(
          "span",
          { className: "latency", id: "latency", title: "Round trip of the last ping through the websocket" },
          latency === null ? "measuring" : `${latency < 10 ? latency.toFixed(1) : Math.round(latency)} ms`,
        )
      : null,
  );
}
