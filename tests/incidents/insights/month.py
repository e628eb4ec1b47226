"""Writes a month of real incidents, with their alerts, pages, causes and postmortems, as the server records them."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from incident_commander.alerts.grouping.events import build_alert_payload
from incident_commander.core.alert import Alert
from incident_commander.core.event import NewEvent, Update
from incident_commander.core.store import Database
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from tests.core.story.ledgers import OPENED, RELEASE, ROLLBACK, Ledger

FIRST_DAY = datetime(2026, 11, 1, tzinfo=UTC)
DISK, TASK = "DiskAlmostFull", "Add a canary to the release of checkout."


@dataclass
class Happening(Ledger):
    """An incident whose events are written at chosen minutes after its first alert."""

    minute: float = 0
    alert: Alert | None = None

    @classmethod
    def open(cls, name, service, at, severity="critical"):
        times = {"began_at": at, "opened_at": at}
        about = {"id": f"inc-{at:%y%m%d%H%M%S}", "title": f"{name} on {service}", "services": (service,)}
        incident = OPENED.updated({**about, **times, "severity": severity})
        alert = Alert(
            fingerprint=f"{name}-{service}", name=name, service=service, severity=severity, status="firing",
            labels={"alertname": name, "service": service}, annotations={}, starts_at=at, ends_at=None,
            source="alertmanager", received_at=at,
        )  # fmt: skip
        opened = cls(incident, alert=alert)
        opening = {"title": incident.title, "severity": severity, "service": service, "began_at": at.isoformat()}
        opened.write("incident.opened", opening, "ingest")
        return opened.fire()

    @property
    def now(self):
        return self.incident.opened_at + timedelta(minutes=self.minute)

    def at(self, minute):
        self.minute = minute
        return self

    def fire(self):
        self.write("alert.grouped", {**build_alert_payload(self.alert, ""), "alert": self.alert}, "ingest")
        return self

    def page(self, *names, audience="on_call"):
        channels = tuple(f"{name}: JSON" for name in names)
        subject = f"{self.incident.severity.upper()}: {self.incident.title}"
        self.write("update.published", Update(audience=audience, subject=subject, body="", delivered_to=channels))
        return self

    def acknowledge(self, name):
        self.write("incident.taken", {"by": name, "before": "", "reason": ""}, name)
        return self.show(taken_by=name)

    def stop_firing(self):
        self.alert = self.alert.updated({"status": "resolved", "ends_at": self.now})
        self.write("alert.resolved", build_alert_payload(self.alert, ""), "ingest")
        return self

    def roll_back(self):
        self.diagnose(RELEASE).vote(ROLLBACK, "allow")
        return self.stop_firing().verify(works=True)

    def close(self, by, closure):
        return self.set_status("closed", f"closed by {by}", by, reason_code="closed_by_person", closure=closure)

    def write_postmortem(self, *tasks):
        items = "\n".join(f"- [ ] {task}" for task in tasks) or "There are none."
        self.write("postmortem.written", {"markdown": f"# Postmortem\n\n## Action items\n\n{items}\n"})
        return self


async def store(database: Database, *happenings: Happening) -> None:
    async with database.write() as unit:
        for happening in happenings:
            incident = happening.incident
            await unit.incidents.add(incident)
            own = (event.model_dump(include=set(NewEvent.model_fields)) for event in happening.events)
            await unit.ledger.append_all(
                [
                    NewEvent(**event | {"incident_id": incident.id, "key": f"{incident.id}/{number}"})
                    for number, event in enumerate(own)
                ]
            )


def on(day: int, hour: float) -> datetime:
    return FIRST_DAY + timedelta(days=day - 1, hours=hour)


def build_month(*, is_paged: bool = True) -> list[Happening]:
    """Return 20 incidents. Nine are a disk alert between 01:00 and 05:00 UTC that clears in nine minutes.

    Ana, in Berlin, is paged for the first six of those, and Ben, in Los Angeles, for the others.
    """

    def begin(name, service, at, person):
        opened = Happening.open(name, service, at)
        return opened.page(person, "ops") if is_paged else opened

    disks = [begin(DISK, "db", on(2 + n, 1 + n % 4), "Ana" if n < 6 else "Ben").at(9) for n in range(9)]
    releases = [begin("HighErrorRatio", "checkout", on(12 + n, 14), "Ana").at(2 + n) for n in range(3)]
    others = [begin(f"Slow{n}", "search", on(16 + n, 10), "Ana") for n in range(8)]
    if is_paged:
        others = [incident.at(10).page("Ben").at(11) for incident in others]
    return [
        *(incident.stop_firing().clear().write_postmortem() for incident in disks),
        *(incident.acknowledge("Ana").at(20).roll_back().write_postmortem(TASK) for incident in releases),
        *(incident.acknowledge("Ben").at(40).close("Ben", "fixed_by_hand").write_postmortem() for incident in others),
    ]


def build_routing(folder: Path) -> Routing:
    """Return routes in which Ana and Ben take turns of one day."""
    layer = {"people": ["Ana", "Ben"], "rotation": "daily", "start": "2026-01-01", "handover": "00:00"}
    file = RoutingFile.model_validate(
        {
            "people": {"Ana": {"notify": []}, "Ben": {"notify": [], "time_zone": "America/Los_Angeles"}},
            "channels": {"ops": ["json://chat.invalid/ops"]},
            "schedules": {"primary": {"time_zone": "Europe/Berlin", "layers": [layer]}},
            "teams": {"west": ["Ben"]},
            "routes": [{"notify": ["primary", "ops"]}],
        }
    )
    return Routing((), file, OnCall(file.schedules, file.people, folder))
