"""The repeat of a cured fault, against a scripted server without a model and a simulated clock."""

import math
from types import SimpleNamespace

import pytest

from incident_commander.core.fixes.written import WrittenFix

from ..description import Fault
from ..recording import Json
from . import course
from .repeat import Repeat, repeat_fault

ALERT_AT, RESTART_AT, RECALL_AT = 30, 40, 70
FIX = WrittenFix(incident_id="one", kind="command", target="web", script="rm /run/web/lock")


class _Scene:
    """Stands for the clock, the host and the server. The agents propose a restart before the command is remembered."""

    system = SimpleNamespace(intact=None)

    def __init__(self) -> None:
        self.now, self.is_broken = 0.0, False
        self.shown_fixes: list[str] = []
        self.investigated_at, self.restart_at, self.recall_at = RESTART_AT, RESTART_AT, RECALL_AT

    def time(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def do(self, step: str | None) -> None:
        if step == "fail":
            raise RuntimeError("The folder is gone.")
        self.is_broken |= step == "break"

    def prometheus(self, path: str) -> Json:
        return {"alerts": [{"labels": {"alertname": "Down"}, "state": "firing"}] * self._is_broken_after(ALERT_AT)}

    def approve(self, option: Json, shown_fix: str) -> None:
        self.shown_fixes.append(shown_fix)
        self.is_broken = False

    def ask(self, path: str) -> Json:
        if path == "/api/approvals":
            remembered = self._option("run_command") | {"written_fix": FIX.content_digest(), "is_remembered": True}
            recalled = [remembered] * self._is_broken_after(self.recall_at)
            request = self._option("restart") | {"alternatives": recalled}
            return {"approvals": [request] if self._is_broken_after(self.restart_at) else recalled}
        if path == "/api/incidents?practice=false":
            status = "escalated" if self.now > self.investigated_at else "open"
            return {"incidents": [{"status": status}] * self._is_broken_after(ALERT_AT)}
        events = [("fix.written", FIX.model_dump(mode="json"))]
        if self.shown_fixes:
            events += [("action.requested", {}), ("action.received", {})]
            events.append(("incident.status_changed", {"to": "resolved", "reason": ""}))
        numbered = [{"sequence": n, "kind": kind, "payload": payload} for n, (kind, payload) in enumerate(events, 1)]
        return {"events": numbered[int(path.partition("after=")[2]) :], "next_after": None}

    def _is_broken_after(self, moment: float) -> bool:
        return self.is_broken and self.now > moment

    def _option(self, action: str) -> Json:
        names = dict.fromkeys(("plan", "text", "action"), action)
        return names | {"incident_id": "one", "proposed_by": "agents", "requested_at": "then", "disagreement_key": ""}


@pytest.fixture
def scene(monkeypatch: pytest.MonkeyPatch) -> _Scene:
    monkeypatch.setattr(course, "time", scene := _Scene())
    return scene


def _repeat(scene: _Scene, step: str) -> Repeat:
    first = course.Course(0, attempts=[course.Attempt("one", "Run a command", ["run_command"], "model", 0)])
    colleagues = SimpleNamespace(begin_fault=lambda turn_on: turn_on())
    return repeat_fault(scene, scene, Fault("It is locked.", ("web",), (), step, ""), colleagues, first)


def test_a_remembered_fix_is_awaited_and_approved_with_the_digest_of_its_text(scene: _Scene) -> None:
    repeat = _repeat(scene, "break")
    assert repeat.result == "cured"
    assert [(attempt.kind, attempt.written_text) for attempt in repeat.attempts] == [("command", FIX.script)]
    assert scene.shown_fixes == [FIX.content_digest()]


def test_a_remembered_fix_is_awaited_after_a_slow_investigation_that_proposed_nothing(scene: _Scene) -> None:
    scene.investigated_at, scene.restart_at, scene.recall_at = 450, math.inf, 490
    assert _repeat(scene, "break").result == "cured"


def test_a_fault_that_fires_no_alert_the_second_time_is_not_cured(scene: _Scene) -> None:
    assert _repeat(scene, "do nothing") == Repeat("no alert")


def test_a_fault_that_cannot_be_turned_on_again_is_not_cured(scene: _Scene) -> None:
    assert _repeat(scene, "fail") == Repeat("fault failed", error="RuntimeError: The folder is gone.")
