"""An incident in an AWS account is checked again when the records that AWS delivers late can have arrived."""

import asyncio
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from incident_commander.core.aws.account import AccountSnapshot, ApiCall, Edit, Resource
from incident_commander.core.base import get_utc_now
from incident_commander.core.diagnosis.findings import Defect, DefectFix
from incident_commander.core.telemetry import Change, Observations, Window
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.fixes.agents.defect_fixes import needs_same_fix
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.incidents import lifecycle
from incident_commander.incidents.last_check import read_last_check
from tests.core.store.databases import sqlite_home
from tests.fixes.agents.cases import case_of
from tests.fixes.agents.shop import OVERLOADED

from ..serving import first, handed_over, post
from ..test_recheck import LABELS, POLICY, Watched

LATE = "may be missing, because CloudTrail reports them late"


def observed(began, now, *, is_scaled_to_zero=False, author=""):
    """Return what is read about the service search. CloudTrail has reported its change if there is an author."""
    count = "0" if is_scaled_to_zero else "4"
    search = Resource(
        kind="ecs_service",
        id="search",
        name="search",
        service="search",
        settings={"desiredCount": count},
        is_current=True,
    )
    edit = Edit(setting="desiredCount", before="4", after=count)
    call = ApiCall(name="UpdateService" if author else "", resource="search", edits=(edit,))
    change = Change(at=began, service="search", kind="config", reference="1", summary="", author=author, call=call)
    return Observations(
        window=Window(start=began - timedelta(hours=1), end=now),
        onset_hint=began,
        changes=(change,) if is_scaled_to_zero else (),
        accounts=(AccountSnapshot("111122223333", "eu-west-1", now, (search,)),),
    )


@pytest.mark.parametrize(("minutes", "says_so"), [(2, True), (20, False)])
def test_an_early_diagnosis_says_that_the_latest_changes_may_be_missing(minutes, says_so):
    began = get_utc_now()
    diagnosis = diagnose_from_telemetry(
        observed(began, began + timedelta(minutes=minutes)), {"search": began}
    ).diagnosis
    assert (LATE in describe_missing_data(diagnosis)) == says_so
    assert not any(LATE in gap.reason for gap in diagnosis.gaps)


def test_a_release_needs_the_same_rollback_after_cloudtrail_has_reported_it():
    provisional = Defect(
        service="cart",
        fault="bad_deploy",
        check="stated_failure",
        object="Lambda function cart",
        what="It cannot start.",
        fix="Roll back cart.",
        since=get_utc_now(),
        account="111122223333, eu-west-1",
        rollout="cart@20260304T120000Z",
        cures=(DefectFix(action="rollback", resource="cart"),),
    )
    reported = provisional.updated({"rollout": "0a1b-2c3d"})
    assert needs_same_fix(reported, provisional)
    assert not needs_same_fix(reported.updated({"rollout": "4e5f-6a7b"}), reported)
    assert not needs_same_fix(reported.updated({"cures": ()}), provisional)


async def checked_after(watched, minutes):
    """Set the clock forward, and wait for a check of the incident."""
    watched.ahead = timedelta(minutes=minutes)
    now = watched.serving.database.now()

    async def is_checked():
        async with watched.serving.database.read() as unit:
            return (await read_last_check(unit, watched.id)).at >= now or None

    await first(watched.serving, is_checked)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize("author", ["jonas", ""])
def test_a_restarted_server_investigates_again_only_if_the_late_record_has_arrived(
    author: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    began, trail = get_utc_now(), SimpleNamespace(author="")

    def case():
        return case_of(observed(began, get_utc_now() + watched.ahead, is_scaled_to_zero=True, author=trail.author))

    watched = Watched(monkeypatch, SimpleNamespace(case=case))
    watched.metrics.side_effect = lambda window: ()

    async def before_the_record() -> None:
        async with watched.served(sqlite_home(tmp_path)):
            assert "someone changed desiredCount" in (await watched.open()).diagnosis.defect.what
            await checked_after(watched, 11)

    async def after_the_record() -> None:
        watched.ahead = timedelta(minutes=12)
        async with watched.served(sqlite_home(tmp_path)):
            await checked_after(watched, 17)
            record = await handed_over(watched.serving, watched.id, 2 if author else 1)
        assert len(record.of_kind("diagnosis.made")) == (2 if author else 1)
        assert f"{author or 'someone'} changed desiredCount" in record.diagnosis.defect.what
        assert [each.payload["to"] for each in record.of_kind("incident.status_changed")][-1] == "escalated"

    asyncio.run(before_the_record())
    trail.author = author
    asyncio.run(after_the_record())


@pytest.mark.full
@pytest.mark.usefixtures("processes")
async def test_a_pending_approval_is_checked_once_for_late_records_and_stays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def case():
        now, usual = get_utc_now() + watched.ahead, OVERLOADED.case()
        return replace(usual, observations=replace(usual.observations, accounts=observed(now, now).accounts))

    watched, policy = Watched(monkeypatch, SimpleNamespace(case=case)), tmp_path / "policy.toml"
    policy.write_text(POLICY.format("needs_approval"))
    watched.set_up_fixes()
    monkeypatch.setattr(lifecycle, "_LISTEN", timedelta(milliseconds=10))

    async def is_asked():
        return (await watched.record()).request

    async with watched.served(sqlite_home(tmp_path), policy_file=policy):
        (watched.id,) = await post(watched.serving, LABELS)
        await first(watched.serving, is_asked)
        await checked_after(watched, 17)
        record = await watched.record()
    assert record.incident.status == "awaiting_approval"
    assert (len(record.of_kind("approval.requested")), record.approval) == (1, None)
