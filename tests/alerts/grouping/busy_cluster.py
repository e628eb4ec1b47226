"""A day of alerts of an invented cluster: many small troubles, each of one application, and one outage among them."""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..intake_bench import Labels

_LETTERS = "bcdfghjklmnpqrstvwxz2456789"
_TEAMS = ("parking", "tickets", "lockers", "weather", "museum", "ferries", "libraries", "permits", "pools", "archives")
_ROLES = ("api", "worker", "web", "importer")


@dataclass(frozen=True)
class Firing:
    """An alert of the day, the minute in which it begins, and the trouble that it is a part of."""

    minute: float
    trouble: str
    labels: Labels


@dataclass
class BusyCluster:
    """Draws a day from a seed; `everywhere` are labels that its Prometheus adds to all alerts."""

    seed: int
    everywhere: Labels
    alerts: list[Firing] = field(default_factory=list)

    def __post_init__(self) -> None:
        self._random = random.Random(self.seed)
        outage, *others = self._random.sample(_TEAMS, len(_TEAMS))
        self.outage = outage
        self._old_warning(outage, 200)
        for team in others:
            trouble = self._random.choice([self._crashes, self._failing_job, self._throttled])
            trouble(team, f"{team}-{self._random.choice(_ROLES)}", self._random.uniform(0, 1000))
        for machine in (31, 32):
            self._full_disk(machine, self._random.uniform(0, 1000))
        # One more application fails in the middle of the outage, and has nothing to do with it.
        self._crashes("payroll", "payroll-api", 1303)
        self._outage(outage, 1300)
        self._add(0, "heartbeat", "Watchdog", severity="none")
        self.alerts.sort(key=lambda firing: firing.minute)

    def _add(self, minute: float, trouble: str, rule: str, **labels: str) -> None:
        given = {"alertname": rule, "severity": "warning", **labels, **self.everywhere}
        self.alerts.append(Firing(minute, trouble, given))

    def _pods(self, workload: str, count: int) -> Iterator[str]:
        rollout = "".join(self._random.choices(_LETTERS, k=9))
        for _ in range(count):
            yield f"{workload}-{rollout}-{''.join(self._random.choices(_LETTERS, k=5))}"

    def _state(self, **labels: str) -> Labels:
        """With what the exporter of Kubernetes objects adds of itself."""
        own = {"job": "kube-state-metrics", "service": "obs-kube-state-metrics", "instance": "10.9.1.4:8080"}
        return {"container": "kube-state-metrics", "pod": "obs-kube-state-metrics-7d9c8b6f5-x2k4q", **own, **labels}

    def _old_warning(self, team: str, minute: float) -> None:
        self._add(minute, team, "CPUThrottled", namespace=team, pod=f"{team}-web-0", severity="info")

    def _crashes(self, team: str, app: str, minute: float) -> None:
        for number, pod in enumerate(self._pods(app, 3)):
            self._add(minute + number, team, "PodCrashes", **self._state(namespace=team, pod=pod, container=app))
        self._add(minute + 8, team, "TooFewReplicas", **self._state(namespace=team, deployment=app))

    def _failing_job(self, team: str, app: str, minute: float) -> None:
        for run in range(4):
            name = f"{app}-{28_500_000 + 60 * run}"
            self._add(minute + 60 * run, team, "JobFailed", **self._state(namespace=team, job_name=name))

    def _throttled(self, team: str, app: str, minute: float) -> None:
        for number, pod in enumerate(self._pods(app, 4)):
            self._add(minute + 70 * number, team, "CPUThrottled", namespace=team, pod=pod, severity="info")

    def _full_disk(self, machine: int, minute: float) -> None:
        labels = {
            "job": "node-exporter",
            "instance": f"10.9.0.{machine}:9100",
            "namespace": "obs",
            "device": "/dev/sda1",
        }
        self._add(minute, f"machine {machine}", "DiskFills", **labels)
        self._add(minute + 15, f"machine {machine}", "DiskFull", **labels)

    def _outage(self, team: str, minute: float) -> None:
        database, api, web = f"{team}-db", f"{team}-api", f"{team}-web"
        self._add(
            minute, "outage", "VolumeFull", namespace=team, job="kubelet", persistentvolumeclaim=f"data-{database}-0"
        )
        for after, rule, service in (
            (1, "DatabaseDown", database), (2, "ManyErrors", api), (3, "ManyErrors", web), (4, "SlowAnswers", api),
        ):  # fmt: skip
            self._add(minute + after, "outage", rule, namespace=team, service=service, job=service, severity="critical")
        for number, pod in enumerate((f"{database}-0", *self._pods(api, 3), *self._pods(web, 2))):
            self._add(minute + 9 + number / 2, "outage", "PodNotReady", namespace=team, pod=pod)
