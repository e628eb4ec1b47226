"""`incident export` writes a real incident as it was at its diagnosis, from a real Prometheus."""

import asyncio
import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from incident_commander.core.aws.lookups.results import AwsLookup, LookupFindings, LookupRequest
from incident_commander.core.base import IncidentId, ServiceName, get_utc_now
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.export.incident_case import NotExportable, collect_incident_case, read_stated_cause
from incident_commander.incidents.learning.labels import record_labels
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.model.aws_lookups import store_aws_lookup
from incident_commander.telemetry.case_folder import read_case
from incident_commander.telemetry.case_folder.labelled import GroundTruth
from incident_commander.telemetry.sources import Sources
from tests.core.store.databases import Home, opened, sqlite_home
from tests.incidents.serving import commander, ended, handed_over, post
from tests.telemetry.prometheus.past import Past, remembering

from .test_mistakes import run

FIRST = {"alertname": "HighMemory", "service": "orders", "severity": "critical", "db": "postgres://app:hunter22@db/x"}
LATER = {"alertname": "SlowResponses", "service": "orders", "severity": "warning"}


@dataclass(frozen=True)
class Ended:
    """An incident that has ended, whose cause a person has corrected."""

    home: Home
    prometheus: str
    record: IncidentRecord
    both_firing_at: datetime

    def export(self, folder: Path, *arguments: str, **settings: str) -> CompletedProcess[str]:
        ours = {"IC_DATA_DIR": str(self.home.key.parent), "IC_DATABASE_URL": self.home.url}
        ours["IC_PROMETHEUS_URL"] = self.prometheus
        given = {name: value for name, value in (ours | settings).items() if value}
        return run(folder, "incident", "export", self.record.incident.id, *arguments, **given)


def leaking(past: Past) -> None:
    past.gauge(
        "process_resident_memory_bytes", "shop", lambda seconds: 1e8 + max(0, seconds - 1800) * 1e6, job="orders"
    )


@pytest.fixture(scope="module")
def incident(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ended]:
    home = sqlite_home(tmp_path_factory.mktemp("home"))

    async def respond(url: str) -> Ended:
        async with commander(home, prometheus_url=url) as serving:
            (key,) = await post(serving, FIRST)
            await handed_over(serving, key)
            await post(serving, LATER)
            both_firing_at = get_utc_now()
            await post(serving, FIRST, LATER, status="resolved")
            record = await ended(serving, key)
            cause = Cause(service=ServiceName("orders"), fault="memory_leak")
            await LocalMemory(serving.database, serving.settings.memory).correct(key, cause, "ada", "A heap dump.")
        return Ended(home, url, record, both_firing_at)

    with remembering(tmp_path_factory.mktemp("past"), leaking) as (_, url):
        yield asyncio.run(respond(url))


@pytest.mark.usefixtures("processes")
def test_an_ended_incident_is_exported_as_its_diagnosis_saw_it(incident: Ended, tmp_path: Path) -> None:
    folder = tmp_path / incident.record.incident.id
    (folder / ".unfinished-killed" / "data").mkdir(parents=True)
    done = incident.export(tmp_path, "--first")
    assert done.returncode == 0, done.stderr
    case = read_case(folder / "data")
    assert [alert.name for alert in case.observations.alerts] == ["HighMemory"]
    then = incident.record.of_kind("diagnosis.made")[0].payload
    now = diagnose_from_telemetry(case.observations, case.alerting, case.impact).diagnosis.model_dump(mode="json")
    assert now["gaps"] == then["gaps"]
    assert now["hypotheses"][0]["service"] == then["hypotheses"][0]["service"] == "orders"
    assert json.loads((folder / "ground_truth.json").read_text()) == {
        "service": "orders", "also_right": [], "kinds": ["memory_leak"],
    }  # fmt: skip
    assert not [path for path in folder.rglob("*") if path.is_file() and "hunter22" in path.read_text()]
    again = incident.export(tmp_path)
    assert (again.returncode, "is not empty" in again.stderr) == (2, True)


@pytest.mark.usefixtures("processes")
def test_options_choose_the_moment_and_the_cause(incident: Ended, tmp_path: Path) -> None:
    at = incident.both_firing_at
    done = incident.export(tmp_path, "out", "--at", at.isoformat(), "--service", "ordrs", "--compress")
    assert "'ordrs' does not appear in the telemetry" in done.stderr
    case = read_case(tmp_path / "out" / "data")
    assert ([alert.name for alert in case.observations.alerts], case.diagnosed_at) == (
        ["HighMemory", "SlowResponses"],
        at,
    )
    assert json.loads((tmp_path / "out" / "ground_truth.json").read_text())["kinds"] == []


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("arguments", "settings", "told"),
    [
        (("--first",), {"IC_PROMETHEUS_MATCH": 'world="gone"'}, "The data was deleted or never collected"),
        (("--first",), {"IC_PROMETHEUS_URL": ""}, "No source of metrics, logs or traces is connected"),
        (("--at", "2020-01-01T00:00"), {}, "No alert of this incident was firing at 2020-01-01 00:00:00 UTC"),
        (("--at", "2199-01-01T00:00"), {}, "is in the future"),
        (("--at", "noon"), {}, "'noon' is not a time"),
        (("--kind", "gremlins"), {}, "There is no kind of fault 'gremlins'"),
    ],
)
def test_what_cannot_be_exported_is_explained_and_leaves_no_folder(
    incident: Ended, tmp_path: Path, arguments: tuple[str, ...], settings: dict[str, str], told: str
) -> None:
    done = incident.export(tmp_path, "out", *arguments, **settings)
    assert (done.returncode, told in done.stderr, (tmp_path / "out").exists()) == (2, True, False), done.stderr


@pytest.mark.usefixtures("processes")
def test_an_unknown_incident_is_explained(incident: Ended, tmp_path: Path) -> None:
    unknown = IncidentRecord(incident.record.incident.updated({"id": IncidentId("nope")}), ())
    done = replace(incident, record=unknown).export(tmp_path)
    assert (done.returncode, "There is no incident 'nope'" in done.stderr) == (2, True)


@pytest.mark.usefixtures("processes")
async def test_what_a_model_looked_up_in_aws_is_exported(incident: Ended, tmp_path: Path) -> None:
    request, findings = LookupRequest(call="sesv2:GetAccount"), LookupFindings(records=("SendingEnabled=false",))
    lookup = AwsLookup(request=request, account="111122223333", region="eu-west-1", at=get_utc_now(), findings=findings)
    database = Database(incident.home.url, incident.home.key.parent / "keys" / "ledger.pem")
    await database.open()
    await store_aws_lookup(database, incident.record.incident.id, lookup)
    await database.close()
    done = await asyncio.to_thread(incident.export, tmp_path, "out")
    assert done.returncode == 0, done.stderr
    assert read_case(tmp_path / "out" / "data").observations.aws_lookups == (lookup,)


async def test_a_confirmed_cause_is_the_ground_truth(tmp_path: Path) -> None:
    key, orders = IncidentId("inc-1"), ServiceName("orders")
    label = CauseLabel(
        incident=key, title="Slow", service=orders, kinds=("overload",), confirms=True, by="ada", at=get_utc_now()
    )
    async with opened(tmp_path) as database, database.write() as unit:
        assert await read_stated_cause(unit, key) is None
        await record_labels(unit, [(label, None)])
        assert await read_stated_cause(unit, key) == GroundTruth(service=orders, kinds=("overload",))


async def test_a_practice_incident_is_referred_to_its_scenario(incident: Ended) -> None:
    practice = IncidentRecord(incident.record.incident.updated({"practice_run": "run"}), ())
    with pytest.raises(NotExportable, match="scenario export"):
        await collect_incident_case(practice, Sources().live(DenyAll()))
