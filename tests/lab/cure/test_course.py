"""The person on call of a live run, against a scripted server and a simulated clock."""

from types import SimpleNamespace

import pytest

from ..description import Fault
from ..recording import Json
from . import course

MODEL_ENDS_AT, VERIFICATION_SECONDS = 400, 120


class _Scene:
    """Stands for the clock, the host and the server. The model is slow, its fix fails, and the agents' fix works."""

    system = SimpleNamespace(intact=None)

    def __init__(self) -> None:
        self.now = 0.0
        self.approved: dict[str, float] = {}

    def time(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def do(self, step: object) -> None:
        """The alert depends only on the time and on the approvals."""

    def prometheus(self, path: str) -> Json:
        is_firing = self.now > 30 and "agents" not in self.approved
        return {"alerts": [{"labels": {"alertname": "Down"}, "state": "firing"}] * is_firing}

    def approve(self, option: Json, shown_fix: str) -> None:
        self.approved[option["plan"]] = self.now

    def ask(self, path: str) -> Json:
        if path == "/api/approvals":
            alternatives = [self._option("model")] * (self.now > MODEL_ENDS_AT)
            return {"approvals": [self._option("agents") | {"alternatives": alternatives}] * (self.now > 40)}
        events = [{"sequence": number, **event} for number, event in enumerate(self._list_events(), start=1)]
        after = int(path.partition("after=")[2] or 0)
        return {"incidents": [{"id": "one"}], "events": events[after:], "next_after": None}

    def _option(self, author: str) -> Json:
        names = dict.fromkeys(("plan", "text", "proposed_by", "action"), author)
        return names | {"incident_id": "one", "requested_at": "then", "disagreement_key": ""}

    def _list_events(self) -> list[Json]:
        events = [("model.started", {}), *[("model.finished", {})] * (self.now > MODEL_ENDS_AT)]
        for author, approved_at in self.approved.items():
            events += [("action.requested", {}), ("action.received", {"ended": "applied"})]
            if self.now > approved_at + VERIFICATION_SECONDS:
                status = "resolved" if author == "agents" else "escalated"
                events.append(("incident.status_changed", {"to": status, "reason": status}))
        return [{"kind": kind, "payload": payload} for kind, payload in events]


def test_a_slow_models_fix_is_approved_first_and_another_one_after_it_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = _Scene()
    monkeypatch.setattr(course, "time", scene)
    run = course.Run(scene, scene, Fault("It is down.", ("web",), (), "", ""), model_seconds=1200)
    played = run.play()
    results = [(attempt.proposed_by, attempt.has_run, attempt.has_cured) for attempt in played.attempts]
    assert results == [("model", True, False), ("agents", True, True)]
    assert MODEL_ENDS_AT < played.decided_at <= played.attempts[0].approved_at
