"""A release that corrects a faulty one does not take its place as the cause."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from incident_commander.core.story import build_story
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import examine
from incident_commander.incidents import follow_up, lifecycle
from incident_commander.incidents.known_cause import keep_known_cause
from incident_commander.web.views.incident.findings import build_hypothesis_rows
from incident_commander.web.views.why.fix import list_runnable_fixes
from tests.core.store.databases import sqlite_home
from tests.core.story.ledgers import Ledger
from tests.fixes.agents.test_healthy_state import ago, alerted, replace_pod
from tests.oncall.outage import write_body
from tests.platforms.kubernetes.defects.shop import Shop

from .serving import first, handed_over, post
from .test_recheck import LABELS, POLICY, Watched


def observe_cart(*, corrected_minutes_ago: int | None = None, still_crashes: bool = False) -> Case:
    """Return a case in which a release of cart began to crash ten minutes ago, and an alert fired a minute later."""
    shop = Shop()
    replace_pod(shop, {"image": "registry.example/cart:2"}, 10)
    if corrected_minutes_ago is not None:
        replace_pod(shop, {"image": "registry.example/cart:3"}, corrected_minutes_ago)
    if corrected_minutes_ago is None or still_crashes:
        shop.crash("cart", "panic: the ledger is closed")
    case = alerted(shop, 9)
    return replace(case, alerts=tuple(alert.updated({"starts_at": ago(9)}) for alert in case.alerts))


def deploy_correction(watched: Watched) -> None:
    case = observe_cart(corrected_minutes_ago=8)
    *earlier, correction = case.observations.changes
    changes = (*earlier, correction.updated({"at": watched.serving.database.now()}))
    corrected = replace(case, observations=replace(case.observations, changes=changes))
    watched.shop = SimpleNamespace(case=lambda: corrected)


@pytest.mark.parametrize(
    ("minutes_ago", "still_crashes", "is_kept"),
    [(8, False, True), (2, False, True), (8, True, False)],
    ids=["corrected at once", "corrected later", "not corrected"],
)
def test_the_faulty_release_remains_the_cause_once_it_is_corrected(minutes_ago, still_crashes, is_kept) -> None:
    known = examine(observe_cart()).diagnosis
    case = observe_cart(corrected_minutes_ago=minutes_ago, still_crashes=still_crashes)
    kept = keep_known_cause(Ledger().diagnose(known).history[-1], case, examine(case).diagnosis)
    assert (kept is not None and kept.cause.change == known.cause.change) == is_kept


@pytest.mark.usefixtures("processes")
async def test_nobody_is_advised_to_roll_back_a_corrective_release(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    watched = Watched(monkeypatch, SimpleNamespace(case=observe_cart))
    async with watched.served(sqlite_home(tmp_path)):
        (watched.id,) = await post(watched.serving, {**LABELS, "service": "cart"})
        record = await handed_over(watched.serving, watched.id)
        known = build_story(record).cause
        assert "rollout undo" in write_body(record)

        deploy_correction(watched)
        assert await watched.half_an_hour_later() == "A later release has replaced the faulty one."
        record = await watched.record()
        assert build_story(record).cause == known
        assert record.status_reason == "A later release has replaced the faulty one."
        message = write_body(record)
        assert [words for words in ("Roll back", "rollout undo") if words in message] == []
        assert await watched.half_an_hour_later() == ""


@pytest.mark.usefixtures("processes")
async def test_nobody_is_advised_to_run_a_rollback_that_was_withdrawn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    watched, policy = Watched(monkeypatch, SimpleNamespace(case=observe_cart)), tmp_path / "policy.toml"
    watched.set_up_fixes()
    monkeypatch.setattr(lifecycle, "_LISTEN", timedelta(milliseconds=50))
    monkeypatch.setattr(lifecycle, "is_due", lambda *_: True)
    monkeypatch.setattr(follow_up, "APART", timedelta(minutes=10))
    policy.write_text(POLICY.format("needs_approval").replace("scale_out", "rollback"))

    async def asked() -> object:
        return (await watched.record()).request

    async with watched.served(sqlite_home(tmp_path), policy_file=policy):
        (watched.id,) = await post(watched.serving, {**LABELS, "service": "cart"})
        await first(watched.serving, asked)
        deploy_correction(watched)
        withdrawn = await handed_over(watched.serving, watched.id)
        await watched.half_an_hour_later()
        for record, step in ((withdrawn, "Check whether"), (await watched.record(), "Check that the alerts")):
            story = build_story(record)
            assert (story.fix.plan, story.next_step.text[: len(step)]) == (None, step)
            assert "rollout undo" not in f"{write_body(record)} {build_hypothesis_rows(record)}"
            assert list_runnable_fixes(record, story, watched.serving.database.now()) == ()
