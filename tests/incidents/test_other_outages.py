"""Outages that merely happen at the same time are investigated apart."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock, Mock

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.telemetry import Change, MetricSeries, Topology
from incident_commander.fixes.agents.diagnosis import examine
from incident_commander.incidents.readings import SharedReading

from ..core.store.databases import alert, incident, new_event, opened
from ..platforms.kubernetes.defects.shop import NOW, Shop
from .scripted import INCIDENT, Gauges, Hands, ScriptedIncident, StillClock

FIRED = NOW - timedelta(minutes=1)


def rising_errors(service):
    times = NOW.timestamp() - 15.0 * np.arange(240)[::-1]
    return MetricSeries(service, "error_ratio", "ratio", times, np.where(times > NOW.timestamp() - 360, 0.5, 0.001))


def two_outages(*, has_release=True, calls=()):
    """Billing fails and has the alert, while a release of cart crashes in a cluster."""
    shop = Shop()
    shop.roll_out("cart", {"image": "registry.example/cart:2"}, minutes=6.5)
    shop.crash("cart", "panic: assignment to entry in nil map", minutes=6.5)
    for seconds in range(0, 360 if has_release else 0, 3):
        shop.log("billing", "KeyError: currency", minutes=seconds / 60)
    release = Change(kind="deploy", at=NOW - timedelta(minutes=6), service="billing", reference="v2", summary="Deploy")
    return replace(
        shop.observations("billing"),
        metrics=(rising_errors("billing"), rising_errors("cart")),
        changes=(release,) if has_release else (),
        topology=Topology(calls=calls).with_unknown_calls(),
    )


def other_incident(**changes):
    return incident("inc-other", **{"services": ("cart",), "began_at": FIRED, "opened_at": FIRED, **changes})


@pytest.fixture
async def scripted(tmp_path):
    async with opened(tmp_path) as database:
        async with database.write() as unit:
            ours = incident(INCIDENT, services=("billing",), began_at=FIRED, opened_at=FIRED, environment="production")
            await unit.incidents.add(ours)
            await unit.alerts.save(alert().updated({"service": "billing", "starts_at": FIRED}), INCIDENT)
        clock = StillClock()
        analysts = Mock(examine=AsyncMock(side_effect=lambda work, case: Mock(value=work(case))))
        yield ScriptedIncident(database, clock, Gauges(clock), Hands(clock, Gauges(clock)), analysts=analysts)


@pytest.fixture
def read_case(scripted, monkeypatch):
    async def read(seen, *others, reading=None):
        monkeypatch.setattr(
            "incident_commander.incidents.stages.base.collect_telemetry", AsyncMock(return_value=(seen, None))
        )
        async with scripted.database.write() as unit:
            for other in others:
                await unit.incidents.add(other)
        return await scripted._stages().case_at(await scripted.record(), await scripted.environment(None), NOW, reading)

    return read


@pytest.mark.parametrize("ended_at", [None, NOW - timedelta(seconds=30)], ids=["open", "ended meanwhile"])
async def test_the_fault_of_another_incident_does_not_displace_a_release_of_the_alerting_service(read_case, ended_at):
    case = await read_case(two_outages(), other_incident(ended_at=ended_at))
    found = examine(case).diagnosis
    assert (found.cause.service, found.cause.change) == ("billing", "v2")
    assert "cart" not in found.model_dump_json()
    assert "inc-other" not in found.next_question
    shared = await read_case(None, reading=SharedReading(NOW, case.observations, None))
    assert examine(shared).diagnosis == found


async def test_an_alert_without_an_explanation_names_the_other_incident(read_case):
    found = examine(await read_case(two_outages(has_release=False), other_incident())).diagnosis
    assert "cart" not in found.model_dump_json()
    assert found.next_question.endswith("related to incident inc-other, whose services were not examined here.")


async def test_many_other_incidents_are_counted_instead_of_named(read_case):
    case = await read_case(two_outages(has_release=False), other_incident())
    left_out = (*case.observations.left_out, *((f"service-{number}", f"inc-{number}") for number in range(3)))
    found = examine(replace(case, observations=replace(case.observations, left_out=left_out))).diagnosis
    assert found.next_question.endswith("The services of 4 other incidents were not examined here.")


async def test_a_dependency_stays_the_cause_although_it_has_its_own_incident(read_case):
    seen = two_outages(has_release=False, calls=(("billing", "cart"),))
    found = examine(await read_case(seen, other_incident())).diagnosis
    assert (found.cause.service, found.has_path) == ("cart", True)


@pytest.mark.parametrize("is_failing", [True, False])
async def test_a_shared_dependency_relates_two_services_only_while_it_fails(read_case, is_failing):
    seen = two_outages(calls=(("billing", "ledger"), ("mailer", "ledger")))
    seen = replace(seen, metrics=(*seen.metrics, rising_errors("ledger" if is_failing else "mailer")))
    case = await read_case(seen, other_incident(services=("mailer",)))
    assert case.observations.left_out == (() if is_failing else (("mailer", "inc-other"),))


@pytest.mark.parametrize("has_path", [True, False])
async def test_the_linked_cause_of_another_incident_is_left_out_with_its_alerts(scripted, read_case, has_path):
    cause = Hypothesis(rank=1, service="cart", fault="bad_deploy", probability=0.9)
    theirs = Diagnosis(verdict="likely", hypotheses=(cause,), has_path=has_path)
    async with scripted.database.write() as unit:
        await unit.incidents.add(other_incident(services=("web",)))
        made = new_event("diagnosis", theirs.model_dump(mode="json"), "inc-other")
        await unit.ledger.append(made.model_copy(update={"kind": "diagnosis.made"}))
    case = await read_case(two_outages())
    assert ("cart" in dict(case.observations.left_out)) == has_path


@pytest.mark.parametrize(
    "others",
    [(), (other_incident(environment="staging"),), (other_incident(ended_at=NOW - timedelta(minutes=30)),)],
    ids=["no other incident", "another environment", "ended long before"],
)
async def test_the_telemetry_stays_whole_without_a_simultaneous_incident(read_case, others):
    seen = two_outages()
    assert (await read_case(seen, *others)).observations is seen


async def test_the_telemetry_stays_whole_if_the_links_cannot_be_found(scripted, read_case, caplog):
    scripted.analysts.examine.side_effect = RuntimeError("the worker has died")
    seen = two_outages()
    assert (await read_case(seen, other_incident())).observations is seen
    assert "the worker has died" in caplog.text


async def test_a_hint_brings_the_service_of_another_incident_back(scripted, read_case):
    async with scripted.database.write() as unit:
        hint = {"kind": "look_at", "subject": "cart", "by": "Ana"}
        await record_manual_change(unit, INCIDENT, "hint.given", "Ana", hint)
    assert examine(await read_case(two_outages(), other_incident())).diagnosis.hypotheses[0].service == "cart"


async def test_an_earlier_cause_is_withdrawn_once_it_belongs_to_another_incident(read_case):
    cause = Hypothesis(rank=1, service="cart", fault="bad_deploy", probability=0.9)
    case = await read_case(replace(two_outages(has_release=False), metrics=()), other_incident())
    found = examine(replace(case, earlier=Diagnosis(verdict="likely", hypotheses=(cause,)))).diagnosis
    assert "cart" not in found.model_dump_json()


async def test_a_service_that_only_fails_at_the_same_time_is_not_listed_as_affected(read_case):
    seen = replace(two_outages(), clusters=())
    found = examine(await read_case(seen)).diagnosis
    assert found.cause.service == "billing"
    assert "cart" not in found.affected


async def test_a_cause_that_two_incidents_have_found_stays_in_both(scripted, read_case):
    cause = Hypothesis(rank=1, service="cart", fault="bad_deploy", probability=0.9)
    async with scripted.database.write() as unit:
        await unit.incidents.add(other_incident(services=("web",)))
        for incident_id, has_path in ((INCIDENT, False), ("inc-other", True)):
            found = Diagnosis(verdict="likely", hypotheses=(cause,), has_path=has_path)
            await record_manual_change(unit, incident_id, "diagnosis.made", "diagnosis", found.model_dump(mode="json"))
    assert (await read_case(two_outages())).observations.left_out == (("web", "inc-other"),)


@pytest.mark.parametrize("has_release", [True, False])
async def test_a_service_that_may_be_called_stays_in_unless_the_alert_has_another_explanation(read_case, has_release):
    seen = replace(two_outages(has_release=has_release), clusters=())
    case = await read_case(seen, other_incident())
    assert case.observations.left_out == ((("cart", "inc-other"),) if has_release else ())
