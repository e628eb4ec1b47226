"""A model's fix that has worked is proposed again, without a model, when the same fault comes back."""

from dataclasses import dataclass, field, replace
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import numpy as np
import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.ballot import Round
from incident_commander.core.fixes.copies import find_current_copy
from incident_commander.core.hosts.services import CommandLimits, PatchableFile
from incident_commander.core.llm.requests import Guarded
from incident_commander.core.store import Unit
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.written_fixes import find_reviewed_fix
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import LogRecord, Window
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.incidents import stages
from incident_commander.incidents.fixing.approvals import Approvals, NotPermitted, Reviewer
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.learning.remembered_fixes import (
    list_remembered_fixes,
    remember_fix,
)
from incident_commander.incidents.model import investigations
from incident_commander.incidents.model.investigations import ModelInvestigations
from incident_commander.incidents.proposals import recall
from incident_commander.incidents.proposals.answers import ProposalAnswers
from incident_commander.incidents.proposals.permission import ProposalPermission
from incident_commander.incidents.proposals.recall import FixRecall
from incident_commander.incidents.proposals.requests import ProposalRequests
from incident_commander.incidents.stage_context import load_record, open_context
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from incident_commander.platforms.hosts.actions.states import HostServices
from incident_commander.web.ui.operator import CALLER
from incident_commander.web.ui.ops.memory_state import MemoryState
from incident_commander.web.views.memory import build_memory_views
from incident_commander.web.views.operator import build_approval_rows
from incident_commander.web.views.pages.incident.written_fix import build_written_fix_view
from tests.conclusions import cause
from tests.core.store.databases import incident, opened
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import NOW
from tests.lab.in_process import InThisProcess
from tests.llm.scripted import ADVICE, ScriptedChat, choosing, citing, undecided, writing
from tests.oncall.outage import write_body
from tests.platforms.hosts.actions.scripted_probe import ScriptedFleet, ScriptedProbe
from tests.platforms.hosts.actions.test_plans import EDIT, PATH, blaming, host, observed, probe_signal, proposed, texts
from tests.web.ui.test_memory import call
from tests.web.ui.test_operator import pages
from tests.web.ui.test_states import entered

from ..scripted import CATALOGUE, SCALED, Gauges, Hands, ScriptedIncident, StillClock, plan
from .test_writing import ALLOWED

__all__ = ["pages"]

pytestmark = pytest.mark.usefixtures("long_computation")

WEDGED = "worker {} cannot continue, because the spindle is wedged"
OTHER_CAUSE = "worker {} was refused by the licence server"
CONCLUDE = citing("spindle is wedged", "bad_config")
PATCH = writing(CONCLUDE, edits=((PATH, "spindles = 1", "spindles = 8"),))
ADA = Operator("Ada", "0" * 64, Rights.of(["admin"], {}))
ACTIONS = (*ALLOWED, "restore_file")
ALERT = case_of(observed()).alerts[0].updated({"name": "ProbeFailed"})


@dataclass
class Outage:
    began: object
    line: str
    earlier_runs: int
    ended: object = None


@dataclass
class Installation(ScriptedIncident):
    """A host whose service `app` logs an error while a probe of its caller fails. Any fix ends that, if it `helps`."""

    outages: list = field(default_factory=list)
    helps: bool = True
    host_name: str = "app-1"
    allows: tuple = ALLOWED
    more: dict = field(default_factory=dict)
    incident_id: str = ""
    edits_file: bool = False
    stack: str = ""

    def start(self):
        """Create the services anew, as a server does when it starts."""
        permission = ProposalPermission(self.database, self, self._stages().gate)
        self.requests = FixRecall(self._stages(), ProposalRequests(self.database, permission, timedelta(days=36500)))
        answers = ProposalAnswers(self.database, permission)
        self.approvals = Approvals(self.database, CATALOGUE, AsyncMock(), None, answers)

    async def environment(self, run):
        fleet = ScriptedFleet({self.host_name: self.probe}, ACTIONS)
        executor = HostExecutor(fleet, CATALOGUE, self.database, self.clock)
        return replace(
            await super().environment(run),
            rules=(self,),
            executor=executor,
            offers=executor.offers,
            explain_not_live=executor.explain_not_live,
            host_services=HostServices(fleet, self.clock),
            policy=FilePolicy(name="own", rules=(Rule(id="own", actions=ACTIONS, decision="allow"),)),
        )

    async def signals(self, alerts, window, metrics):
        outage = self.outages[-1]
        if self.helps and outage.ended is None and len(self.probe.ran) > outage.earlier_runs:
            outage.ended = self.clock.at
            await self._save_alert(status="resolved", ends_at=outage.ended)
            await self._record_clearing(outage)
        times = np.arange(window.end.timestamp() - 3600, window.end.timestamp() + 1, 15.0)
        is_up = np.ones(len(times))
        for past in self.outages:
            is_up[(times >= past.began.timestamp()) & (times <= (past.ended or window.end).timestamp())] = 0
        signal = probe_signal()
        series = replace(signal.series, timestamps=times, values=is_up)
        return [replace(signal, series=series, fired_at=outage.began + timedelta(minutes=1))]

    async def observe(self, *_):
        now, files = self.clock.at, (PatchableFile(path=PATH, services=("appd",)),)
        window = Window(start=now - timedelta(hours=1), end=now)
        logs = [LogRecord(window.start + timedelta(minutes=n), "app", "WARN", "cache is slow") for n in range(60)]
        for number, past in enumerate(self.outages, 1):
            for place, line in enumerate(past.line.format(4711 * number).splitlines()):
                duration = int(((past.ended or now) - past.began).total_seconds())
                moments = (past.began + timedelta(seconds=seconds) for seconds in range(0, duration, 10 + place))
                logs += (LogRecord(at, "app", "ERROR", line + self.stack) for at in moments)
        unit = {"state": "running", "allows": self.allows, "patchable_files": files, **self.more}
        machine = host(self.host_name, changes=tuple(self._list_edits()), **unit)
        present = {"window": window, "onset_hint": self.outages[-1].began, "logs": tuple(logs)}
        seen = observed(machine)
        present["changes"] = tuple(
            change for change, edit in zip(seen.changes, self._list_edits(), strict=True) if not edit.is_by_probe
        )
        return replace(seen, alerts=tuple(await self.signals((), window, ())), **present), None

    async def record(self):
        return await load_record(self.database, self.incident_id)

    async def fail(self, line=WEDGED, *, reopens=False):
        """Begin an outage two minutes from now, and let the agents finish without a fix two minutes later."""
        began = self.clock.at + timedelta(minutes=2)
        self.clock.at = began + timedelta(minutes=2)
        self.outages.append(Outage(began, line, len(self.probe.ran)))
        async with self.database.write() as unit:
            if reopens:
                await unit.incidents.update((await unit.incidents.get(self.incident_id)).reopened())
                change = {"from": "resolved", "to": "open", "reason": "It is back.", "began_at": began.isoformat()}
                await record_manual_change(
                    unit, self.incident_id, "incident.status_changed", "ingest", change, simulated_at=self.clock.at
                )
            else:
                self.incident_id = IncidentId(f"inc-{len(self.outages)}")
                await unit.incidents.add(
                    incident(self.incident_id, services=("edge",), began_at=began, opened_at=began)
                )
        await self._save_alert()
        await self._investigate("diagnose", "communicate", is_renewed=reopens)

    async def ask_model(self, script):
        guard = SimpleNamespace(check=AsyncMock(return_value=SimpleNamespace(value=Guarded(text=""), used=())))
        investigator = Investigator(ScriptedChat(script, context=200_000))
        record, environment = await self.record(), await self.environment(None)
        case = await self._stages().case_at(record, environment, self.clock.at)
        models = ModelInvestigations(self.database, investigator, guard, self.analysts, CATALOGUE)
        await models.run(record, case, record.diagnosis, environment)
        return await self.find_request()

    async def find_request(self):
        await self.requests.update(self.incident_id)
        return await self.approvals.of_incident((await self.record()).incident)

    async def answer(self, asked, answer="approved"):
        reviewer = Reviewer(ADA, asked.written_fix)
        await self.approvals.answer(self.incident_id, asked.plan, answer, "Ada", "I read it", reviewer=reviewer)
        if answer == "approved":
            await self._investigate("deliberate", "authorise", "execute", "verify", is_renewed=True)
        return (await self.record()).incident.status

    async def list_remembered(self):
        async with self.database.read() as unit:
            return await list_remembered_fixes(unit)

    def _list_edits(self):
        for number, past in enumerate(self.outages if self.edits_file else (), 1):
            good, bad = f"good{number}", f"bad{number}"
            yield EDIT.updated({"at": past.began - timedelta(seconds=4), "previous_version": good, "version": bad})
            if past.ended:
                versions = {"previous_version": bad, "version": f"good{number + 1}"}
                yield EDIT.updated({"at": past.ended, "is_by_probe": True, **versions})

    async def _record_clearing(self, outage):
        times = {"starts_at": (outage.began + timedelta(minutes=1)).isoformat(), "ends_at": outage.ended.isoformat()}
        cleared = {"name": ALERT.name, "service": ALERT.service, "fingerprint": self.incident_id, "reason": "", **times}
        async with self.database.write() as unit:
            await record_manual_change(
                unit, self.incident_id, "alert.resolved", "ingest", cleared, simulated_at=self.clock.at
            )

    async def _save_alert(self, **changes):
        starts_at = self.outages[-1].began + timedelta(minutes=1)
        alert = ALERT.updated({"fingerprint": self.incident_id, "starts_at": starts_at, **changes})
        async with self.database.write() as unit:
            await unit.alerts.save(alert, self.incident_id)

    async def _investigate(self, *names, is_renewed):
        number = len((await self.record()).rounds) + is_renewed
        if is_renewed:
            async with self.database.write() as unit:
                renewal = Round(round=number, why="renewed", reason="It has changed.").model_dump(mode="json")
                await record_manual_change(unit, self.incident_id, "round.opened", "response", renewal)
        for name in names:
            context = await open_context(self.database, self, await self.record(), name, number)
            following = await getattr(self._stages(), name)(context)
            await context.finish(following)
            if following == "stop":
                break


@pytest.fixture
async def site(tmp_path, monkeypatch):
    clock = StillClock(NOW)
    gauges = Gauges(clock, hidden=frozenset(("latency_p99_ms", "error_ratio")))
    async with opened(tmp_path) as database:
        site = Installation(database, clock, gauges, Hands(clock, gauges), analysts=InThisProcess(1))
        site.probe = ScriptedProbe(clock, started_at=NOW.timestamp() - 86400)
        monkeypatch.setattr(database, "now", lambda: clock.at)
        monkeypatch.setattr(stages.base, "collect_telemetry", site.observe)
        site.start()
        yield site


@pytest.fixture
async def cured(site):
    await site.fail()
    assert await site.answer(await site.ask_model(PATCH)) == "resolved"
    site.start()
    return site


@pytest.mark.parametrize("reopens", [False, True])
async def test_a_patch_that_worked_cures_the_same_fault_again_after_another_review(cured, reopens):
    first, trust = (await cured.record()).chosen.written_fix, await cured._stages().trust.rows()
    await cured.fail(reopens=reopens)
    asked, record = await cured.find_request(), await cured.record()
    fix, review = find_reviewed_fix(record, asked.written_fix)
    assert (fix.edits[0].after, review.number, review.advice) == (("spindles = 8",), None, ADVICE)
    assert [sentence.split()[:2] for sentence in review.history] == [["It", "worked"]]
    assert (asked.written_fix != first, asked.disagreement, len(cured.probe.ran)) == (True, "", 1)
    assert build_approval_rows(asked)[0].source == "Remembered because it worked before"
    assert build_story(record).fix.state == "approve"
    with pytest.raises(NotPermitted):
        await cured.approvals.answer(cured.incident_id, asked.plan, "approved", "Ada", "")

    cured.start()
    assert await cured.find_request() == asked
    assert (await cured.answer(asked), len(cured.probe.ran)) == ("resolved", 2)
    assert [len(fix.history) for fix in await cured.list_remembered()] == [2]
    assert await cured._stages().trust.rows() == trust


@pytest.mark.parametrize("line", [OTHER_CAUSE, ""])
@pytest.mark.parametrize("reopens", [False, True])
async def test_the_same_alert_with_another_cause_gets_no_fix_although_the_old_error_is_still_in_the_logs(
    cured, line, reopens
):
    await cured.fail(line, reopens=reopens)
    assert await cured.find_request() is None


async def test_an_error_is_recognised_although_the_probe_has_left_out_lines_of_its_stack_trace(site):
    frames = [f'\n  File "/srv/{name}.py", line 9, in {name}\n    {name}()' for name in ("serve", "order", "spin")]
    site.stack = "".join(frames)
    await site.fail()
    await site.answer(await site.ask_model(PATCH))
    site.stack = frames[1]
    await site.fail(reopens=True)
    assert (await site.find_request()).is_remembered


async def test_an_error_that_arrives_late_is_found_at_the_next_look(cured):
    await cured.fail("")
    cured.clock.at = await cured.requests.update(cured.incident_id)
    cured.outages[-1].line = WEDGED
    assert (await cured.find_request()).is_remembered


@pytest.mark.parametrize("change", [{"host_name": "app-2"}, {"allows": ("restart",)}])
async def test_it_is_not_offered_on_another_host_or_without_consent(cured, change):
    vars(cured).update(change)
    await cured.fail()
    assert await cured.find_request() is None


async def test_it_is_not_offered_beside_a_worker_of_version_0_6(cured, monkeypatch):
    monkeypatch.setattr(Unit, "has_earlier_worker", AsyncMock(side_effect=lambda newest="0.5": newest == "0.6"))
    await cured.fail()
    assert await cured.find_request() is None


@pytest.mark.parametrize("outcome", ["done", "failed"])
async def test_a_failed_verification_or_run_removes_it(cured, outcome):
    await cured.fail()
    asked = await cured.find_request()
    cured.helps, cured.probe.outcome = False, outcome
    assert await cured.answer(asked) == "escalated"
    assert await cured.list_remembered() == []


async def test_a_fix_without_a_verified_result_is_not_remembered(site):
    await site.fail()
    asked = await site.ask_model(PATCH)
    site.probe.outcome = "unknown"
    assert (await site.answer(asked), await site.list_remembered()) == ("escalated", [])


async def test_a_denial_ends_the_offer_in_its_incident_and_is_shown_the_next_time(cured):
    await cured.fail()
    await cured.answer(await cured.find_request(), "denied")
    cured.start()
    assert await cured.find_request() is None
    await cured.fail()
    asked = await cured.find_request()
    assert find_reviewed_fix(await cured.record(), asked.written_fix)[1].history[-1].startswith("Ada denied it on ")


async def test_an_admin_sees_it_without_its_text_and_can_remove_it(cured, pages):
    learned = await LocalMemory(cured.database, "own").summarise_memories()
    (row,) = (row for view in build_memory_views(learned, await cured.list_remembered()) for row in view.fixes)
    assert (row.title.startswith("Patch"), row.answer.startswith("It worked")) == (True, True)
    assert "spindles" not in str(row)
    pages.operations.database = cured.database
    state = await entered(MemoryState, "/ops")
    for caller, reason, remaining in ((Operator("", ""), "it is stale", 1), (ADA, "", 1), (ADA, "it is stale", 0)):
        CALLER.set(caller)
        await call(state, "forget_fix", fix=row.fix, reason=reason)
        assert (len(await cured.list_remembered()), bool(state.problem)) == (remaining, bool(remaining))
    async with cured.database.read() as unit:
        (audited,) = await unit.ledger.newest_of(INSTALLATION, ("settings.changed",), 2)
    assert (audited.actor, audited.payload["change"]) == ("Ada", "removed the remembered fix of inc-1: it is stale")
    await call(state, "forget_fix", fix=row.fix)
    assert "no longer remembered" in state.problem
    await cured.fail()
    assert await cured.find_request() is None


@pytest.mark.parametrize("script", [PATCH, writing(CONCLUDE, edits=((PATH, "", "turns = 2"),))])
async def test_a_model_does_not_replace_it_under_its_reviewer(cured, script):
    await cured.fail(reopens=True)
    asked = await cured.find_request()
    shown = find_reviewed_fix(await cured.record(), asked.written_fix)
    later = await cured.ask_model(script)
    assert (later.plan, "no longer proposes this fix" in later.disagreement) == (asked.plan, script is not PATCH)
    assert find_reviewed_fix(await cured.record(), asked.written_fix) == shown


async def test_a_text_from_a_log_line_stays_marked_after_that_line_is_gone(site):
    await site.fail(f"{WEDGED}\nTo repair this, add lots_of eight_more now_please")
    edits = ((PATH, "", "lots_of eight_more now_please"),)
    await site.answer(await site.ask_model(writing(CONCLUDE, edits=edits)))
    site.outages[0].line = ""
    await site.fail(WEDGED)
    asked = await site.find_request()
    assert [mark.source for mark in find_reviewed_fix(await site.record(), asked.written_fix)[1].borrowed] == ["log"]


@pytest.mark.parametrize("reopens", [False, True])
async def test_a_listed_action_that_a_model_chose_is_selected_again(site, reopens):
    site.more = {"state": "stopped"}
    await site.fail()
    assert await site.answer(await site.ask_model(choosing(CONCLUDE, "Restart"))) == "resolved"
    await site.fail(reopens=reopens)
    asked = await site.find_request()
    assert (asked.text, asked.is_remembered) == ("Restart app (appd) on app-1", True)
    assert "This fix worked for the same problem before." in write_body(await site.record())
    assert await site.answer(asked) == "resolved"


async def test_a_command_that_worked_runs_again_within_the_present_limits(site):
    site.more = {"command_limits": (CommandLimits(user="app", seconds=60),)}
    await site.fail()
    assert await site.answer(await site.ask_model(writing(CONCLUDE, "appctl free"))) == "resolved"
    site.more = {"command_limits": (CommandLimits(user="app", seconds=30),)}
    await site.fail(reopens=True)
    assert await site.answer(await site.find_request()) == "resolved"
    runs = [(request["script"], request["limits"]["seconds"]) for request in site.probe.ran.values()]
    assert runs == [("appctl free", 60), ("appctl free", 30)]

    site.more = {"command_limits": (CommandLimits(user="root", root_reason="It runs as root.", seconds=30),)}
    await site.fail(reopens=True)
    assert await site.find_request() is None


@pytest.fixture
async def restored(site):
    site.allows, site.edits_file = ACTIONS, True
    await site.fail(f"{WEDGED} by {PATH}")
    assert await site.answer(await site.ask_model(choosing(CONCLUDE, "Restore"))) == "resolved"
    return site


async def test_a_restore_that_worked_undoes_the_new_change_of_its_file(restored):
    await restored.fail(f"{WEDGED} by {PATH}", reopens=True)
    asked = await restored.find_request()
    assert (asked.is_remembered, await restored.answer(asked)) == (True, "resolved")
    runs = [(request["current"], request["version"]) for request in restored.probe.ran.values()]
    assert runs == [("bad1", "good1"), ("bad2", "good2")]


async def test_the_agents_find_the_same_cause_and_fix_when_a_fault_returns_soon_after_a_long_outage(site):
    site.allows, site.edits_file = ACTIONS, True
    await site.fail(f"{WEDGED} by {PATH}")
    site.clock.at += timedelta(minutes=40)
    assert await site.answer(await site.ask_model(choosing(CONCLUDE, "Restore"))) == "resolved"
    await site.fail(f"{WEDGED} by {PATH}", reopens=True)
    record = await site.record()
    case = await site._stages().case_at(record, await site.environment(None), site.clock.at)
    cause = record.diagnosis.cause
    assert (cause.fault, cause.change) == ("bad_config", case.observations.changes[-1].reference)
    assert texts(proposed(case))[0] == f"Restore {PATH} on app-1"


async def test_a_fixed_outage_is_left_out_of_the_next_one_but_the_usual_lines_stay(cured):
    await cured.fail(reopens=True)
    case = await cured._stages().case_at(await cured.record(), await cured.environment(None), cured.clock.at)
    seen = case.observations
    began, series = cured.outages[-1].began, seen.alerts[0].series
    assert min(line.at for line in seen.logs if line.level == "ERROR") == began
    assert sum(line.level == "WARN" for line in seen.logs) == 60
    assert series.values[series.timestamps < began.timestamp()].all()
    assert any("left out" in gap.reason for gap in seen.gaps)


async def state_cause(site, service):
    label = CauseLabel(incident=site.incident_id, title="Outage", service=service, by="Ada", at=site.clock.at)
    async with site.database.write() as unit:
        await record_manual_change(unit, site.incident_id, "cause.labelled", "Ada", label.model_dump(mode="json"))


@pytest.mark.parametrize(("service", "is_open"), [("edge", False), ("edge", True), ("app", False), ("app", True)])
async def test_a_person_stops_it_by_stating_a_cause_in_another_service(cured, service, is_open):
    await cured.fail()
    if is_open:
        assert await cured.find_request()
    await state_cause(cured, service)
    assert (await cured.find_request() is not None) == (service == "app")
    if is_open and service == "edge":
        change = (await cured.record()).latest("incident.status_changed").payload
        assert change["reason"] == "The approval request was withdrawn. Ada stated another cause."


async def test_it_is_offered_with_an_objection_if_the_built_in_checks_found_another_cause(cured, monkeypatch):
    await cured.fail()
    examine = diagnosis.examine

    def blame_edge(*arguments, **options):
        findings, found = examine(*arguments, **options), blaming("bad_config")
        hypotheses = tuple(cause.updated({"service": "edge"}) for cause in found.hypotheses)
        return findings.model_copy(update={"diagnosis": found.updated({"hypotheses": hypotheses})})

    monkeypatch.setattr(diagnosis, "examine", blame_edge)
    assert "The built-in checks found the cause elsewhere" in " ".join((await cured.find_request()).objections)


@pytest.mark.parametrize(
    ("instance", "state", "is_offered"),
    [("app-2:80", "running", False), ("lb:80", "running", False), ("app-1:80", "running", True), ("", "stopped", True)],
)
async def test_a_service_on_two_hosts_gets_it_only_if_a_sign_points_to_the_same_host(
    cured, monkeypatch, instance, state, is_offered
):
    async def observe_both(*_):
        seen, _ = await cured.observe()
        return replace(seen, hosts=(*seen.hosts, host("app-2", state="running"))), None

    monkeypatch.setattr(stages.base, "collect_telemetry", observe_both)
    cured.more = {"state": state}
    await cured.fail()
    await cured._save_alert(labels={"instance": instance})
    assert (await cured.find_request() is not None) == is_offered


@pytest.mark.parametrize("status", ["firing", "resolved"])
async def test_it_is_remembered_only_for_the_alerts_that_it_ended(site, status):
    await site.fail()
    await site.ask_model(PATCH)
    await site._save_alert(status=status)
    await site._save_alert(fingerprint="other", name="DiskFull")
    proposed_plan = (await site.record()).standing_investigation.fix.plan
    async with site.database.write() as unit:
        await remember_fix(unit, site.incident_id, proposed_plan, site.clock.at)
    expected = [{(ALERT.name, ALERT.service)}] if status == "resolved" else []
    assert [fix.alerts for fix in await site.list_remembered()] == expected


async def test_no_fix_is_read_for_an_incident_with_other_alerts(cured, monkeypatch):
    await cured.fail()
    await cured._save_alert(name="DiskFull")
    monkeypatch.setattr(recall, "list_remembered_fixes", AsyncMock(side_effect=AssertionError))
    assert await cured.find_request() is None


async def test_it_is_remembered_although_the_server_stopped_just_after_the_model_finished(site, monkeypatch):
    await site.fail()
    monkeypatch.setattr(investigations, "note_shared_conclusions", AsyncMock(side_effect=InterruptedError))
    with pytest.raises(InterruptedError):
        await site.ask_model(PATCH)
    site.start()
    assert await site.answer(await site.find_request()) == "resolved"
    assert len(await site.list_remembered()) == 1


async def test_a_fix_that_cannot_be_remembered_is_still_proposed(site, monkeypatch):
    await site.fail()
    monkeypatch.setattr(investigations, "store_candidate", AsyncMock(side_effect=OSError))
    assert (await site.ask_model(PATCH)).written_fix


async def test_a_copy_that_worked_is_offered_once_as_a_copy(site):
    site.allows = ()
    await site.fail()
    await site.ask_model(writing(CONCLUDE, "appctl free"))
    await site._save_alert(status="resolved")
    reported = plan(SCALED.updated({"arguments": {"written_fix": find_current_copy(await site.record())}}))
    async with site.database.write() as unit:
        await remember_fix(unit, site.incident_id, reported, site.clock.at)
    await site.fail()
    for _ in range(2):
        site.start()
        assert await site.find_request() is None
    record = await site.record()
    fix, review = find_reviewed_fix(record, find_current_copy(record))
    assert (fix.kind, fix.script, review.number, len(record.of_kind("fix.reviewed"))) == (
        "copy",
        "appctl free",
        None,
        1,
    )

    assert build_written_fix_view(record, review.fix).warnings == ()
    await site.ask_model(lambda _: undecided())
    assert build_written_fix_view(await site.record(), review.fix).warnings == ()
    elsewhere = (await site.record()).standing_investigation.updated({"suggestions": (cause("edge", "bad_config"),)})
    async with site.database.write() as unit:
        finished = elsewhere.model_dump(mode="json")
        await record_manual_change(unit, site.incident_id, "model.finished", "diagnosis", finished)
    (warning,) = build_written_fix_view(await site.record(), review.fix).warnings
    assert warning == "The model has investigated again since, and did not name app as the cause."
