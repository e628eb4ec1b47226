// Shows push messages as notifications. It has no fetch handler and no cache, so it never stores incident data.
const inApp = (path) => new URL(path, self.registration.scope).href;
const ACKNOWLEDGE_TIMEOUT_MS = 10_000;

self.addEventListener("install", () => self.skipWaiting());

self.addEventListener("push", (event) => event.waitUntil(show(event.data.json())));

// Every push must show a notification, or iOS cancels the subscription. `tag` identifies the incident.
async function show({ title, body, url, tag, urgent = true }) {
  const canAcknowledge = url.includes("/api/ack/");
  const options = {
    body,
    tag,
    data: { url, incident: tag },
    icon: inApp("icon-192.png"),
    renotify: urgent && Boolean(tag), // otherwise a repeated page would replace the first one without a sound
    requireInteraction: canAcknowledge,
    actions: canAcknowledge ? [{ action: "acknowledge", title: "Acknowledge" }] : [],
  };
  const hasRenotify = "renotify" in (self.Notification?.prototype ?? {});
  if (hasRenotify || !tag) return self.registration.showNotification(title, options);

  // Firefox and Safari make a sound only for a new tag. An update that is not urgent reuses the last one.
  const earlier = await notificationsAbout(tag);
  const ownTag = urgent ? `${tag}/${crypto.randomUUID()}` : (earlier.at(-1)?.tag ?? tag);
  await self.registration.showNotification(title, { ...options, tag: ownTag });
  for (const each of earlier) if (each.tag !== ownTag) each.close();
}

async function notificationsAbout(incident) {
  try {
    return (await self.registration.getNotifications()).filter(({ data }) => data?.incident === incident);
  } catch (error) {
    console.warn("The earlier notifications could not be listed, so they stay.", error);
    return [];
  }
}

self.addEventListener("notificationclick", (event) => {
  const { notification } = event;
  notification.close();
  event.waitUntil(event.action === "acknowledge" ? acknowledge(notification) : openPage(notification));
});

const openPage = ({ data }) => self.clients.openWindow(data.url || inApp("ops"));

async function acknowledge(notification) {
  const { title, tag, data } = notification;
  const request = { method: "POST", cache: "no-store", signal: AbortSignal.timeout(ACKNOWLEDGE_TIMEOUT_MS) };
  // A sign-in proxy can redirect the request to a page of its own, which also answers with 200.
  const isConfirmation = (response) => response.ok && new URL(response.url).pathname.includes("/api/ack/");
  const succeeded = await fetch(data.url, request).then(isConfirmation, () => false);
  const options = { tag, data, icon: inApp("icon-192.png") };
  if (succeeded) return self.registration.showNotification("Acknowledged", { ...options, body: title, silent: true });
  const body = "The acknowledgement was not confirmed. Tap to open the incident and try again.";
  return self.registration.showNotification(title, { ...options, body, requireInteraction: true });
}
