"""Generates the load during a chaos fault: a stream of alerts, and a demo incident with an approved action."""

import contextlib
import itertools
import secrets
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import httpx

from ..process_group import wait_until
from .installation import Installation
from .servers import START_SECONDS

ALERT_EVERY_SECONDS = 1.0


class ChaosWorkload:
    """Sends alerts and actions to an installation, and records which of them were accepted.

    Attributes:
        accepted: The incident of each accepted alert, keyed by the alert's name.
        dropped: The number of alerts that were rejected with a status that senders do not retry.
    """

    def __init__(self, site: Installation) -> None:
        self._site = site
        self._turns = itertools.count()
        self.accepted: dict[str, str] = {}
        self.dropped = 0
        self.run = ""

    def alert(self) -> bool:
        """Post a new alert to the workers in turn, as a load balancer would. Return whether a worker accepted it."""
        name, workers = f"s{secrets.token_hex(5)}x", self._site.workers
        labels = {"alertname": name, "service": name, "severity": "critical"}
        alert = {"status": "firing", "labels": labels, "startsAt": datetime.now(UTC).isoformat()}
        body = {"version": "4", "groupKey": name, "status": "firing", "alerts": [alert]}
        for _ in workers:
            url = workers[next(self._turns) % len(workers)].url
            try:
                answer = self._site.client.post(f"{url}/api/alerts/alertmanager", json=body)
            except httpx.TransportError:
                continue  # the fault
            if answer.is_success:
                self.accepted[name] = answer.json()["outcomes"][0]["incident_id"]
                return True
            self.dropped += answer.is_client_error
        return False

    @contextlib.contextmanager
    def keep_alerting(self) -> Iterator[None]:
        """Post one alert immediately, and keep posting alerts until the `with` block ends."""
        stop = threading.Event()

        def send() -> None:
            while not stop.wait(ALERT_EVERY_SECONDS):
                self.alert()

        wait_until(self.alert, START_SECONDS, "an accepted alert")
        with ThreadPoolExecutor(1) as thread:
            sending = thread.submit(send)
            try:
                yield
            finally:
                stop.set()
        sending.result()

    def begin_action(self) -> None:
        """Start a demo incident, approve its plan, and return when its action has been requested and announced."""
        site = self._site
        started = site.post("/api/incidents/demo", {"scenario": "storage_failure", "seed": 1, "approver": "person"})
        self.run = started.json()["run_id"]
        (asked,) = wait_until(lambda: site.get("/api/approvals").json()["approvals"], START_SECONDS, "a plan")
        incident = f"/api/incidents/{asked['incident_id']}"
        site.post(f"{incident}/approval", {"plan": asked["plan"], "answer": "approved"})
        # A demo's updates bypass the outbox, so a fault before this one is recorded would repeat it.
        wait_until(lambda: "Fix in progress" in site.get(f"{incident}/timeline").text, START_SECONDS, "the action")
