"""One approval takes a probe's alert through the real stages to a verified fix on a host."""

import json
import logging
import re
from contextlib import closing
from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Forbidden, Rights
from incident_commander.core.configuration.stored import SavedSections, write_sections
from incident_commander.core.reason_codes import CodedReason
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.telemetry import Snapshot
from incident_commander.fixes.journal import UNDO
from incident_commander.incidents import stages
from incident_commander.incidents.collecting.file_diffs import read_file_diffs
from incident_commander.incidents.collecting.snapshots import load_snapshot
from incident_commander.incidents.fixing.authorisation import explain_denial_or_expiry
from incident_commander.incidents.fixing.pending_approval import build_pending_approval
from incident_commander.incidents.people import orders
from incident_commander.incidents.people.requests import OrderAsked
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.incidents.slack.message import build_approval_message, build_proposal_notice
from incident_commander.incidents.stage_context import open_context
from incident_commander.incidents.workers import Workers
from incident_commander.platforms.hosts.actions.executor import HostExecutor
from incident_commander.platforms.hosts.actions.states import HostServices
from incident_commander.web.ui.ops.incident.approvals import render_approval_options
from incident_commander.web.views.card.content import summary_of_record
from incident_commander.web.views.card.review import render_approval_page
from incident_commander.web.views.incident.file_diffs import build_diff_row
from incident_commander.web.views.incident.order_review import build_order_review
from incident_commander.web.views.operator import approval_row, build_approval_rows
from tests.core.store.databases import incident, opened
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import INCIDENT, NOW
from tests.fixes.policy.test_touched_services import rule, shared_file
from tests.fixes.sites import approval, says
from tests.oncall.outage import write_body
from tests.platforms.hosts.actions.scripted_probe import ScriptedFleet, ScriptedProbe
from tests.platforms.hosts.actions.test_plans import BEGAN, DIFF, EDIT, PATH, host, observed, probe_signal
from tests.platforms.hosts.actions.test_runaway_plans import LOG, full_disk, runaway, with_report
from tests.platforms.hosts.actions.test_runbooks import OWN, leaking, locked
from tests.web.setup.allowing import allowing, script_hosts, write_hosts

from ..scripted import CATALOGUE, Gauges, Hands, ScriptedIncident, StillClock

pytestmark = pytest.mark.usefixtures("processes")

ADA = Operator(name="Ada", proof="")


class OnHost(ScriptedIncident):
    """An incident without metrics. Its probe succeeds 20 seconds after the first action, if that `helps`."""

    helps = True
    not_live = ""
    owner = INCIDENT
    allowing = None

    async def environment(self, run):
        fleet = ScriptedFleet({"app-1": self.probe})
        executor = HostExecutor(fleet, CATALOGUE, self.database, self.clock)
        hosts = {"executor": executor, "offers": executor.offers, "host_services": HostServices(fleet, self.clock)}
        hosts["explain_not_live"] = AsyncMock(return_value=self.not_live)
        if self.allowing is not None:
            live = self.allowing.environment
            names = ("policy", "executor", "offers", "explain_not_live", "find_successor")
            hosts |= {name: getattr(live, name) for name in names}
        return replace(await super().environment(run), rules=(self,), **hosts)

    async def signals(self, alerts, window, metrics):
        has_recovered = self.helps and self.probe.ran
        if has_recovered:
            async with self.database.write() as unit:
                await unit.alerts.save(ALERT.updated({"status": "resolved", "ends_at": self.clock.at}), self.owner)
        return [probe_signal(window.end, NOW + timedelta(seconds=20) if has_recovered else None)]

    async def through(self, *names, round=1):
        for name in names:
            context = await open_context(self.database, self, await self.record(), name, round)
            if self.allowing is not None:
                self.allowing.operations.lifecycle._keep_acting_environment(context)
            await context.finish(await getattr(self._stages(), name)(context))
        return await self.record()

    async def approve(self, plan):
        context = await open_context(self.database, self, await self.record(), "authorise")
        await self._stages().answered(context, approval(plan))
        await context.flush()


ALERT = case_of(observed()).alerts[0].updated({"name": "ProbeFailed"})


@pytest.fixture(scope="module")
def analysts():
    with closing(Workers(1)) as workers:
        yield workers


@pytest.fixture
async def waiting(tmp_path, monkeypatch, analysts):
    """Return a function that investigates a host's state until the agents ask for approval."""
    clock = StillClock()
    gauges = Gauges(clock, hidden=frozenset(("latency_p99_ms", "error_ratio")))
    async with opened(tmp_path) as database:
        scripted = OnHost(database, clock, gauges, Hands(clock, gauges), analysts=analysts)
        scripted.probe = ScriptedProbe(clock)

        async def investigate(state, *, is_blocked=False, **more):
            async def observe(*_):
                return replace(observed(state), **more), None

            monkeypatch.setattr(stages.base, "collect_telemetry", observe)
            async with database.write() as unit:
                await unit.incidents.add(incident(INCIDENT, services=("edge",), began_at=BEGAN))
                await unit.alerts.save(ALERT, INCIDENT)
            record = await scripted.through("detect", "diagnose", "predict", "propose", "deliberate")
            if is_blocked:
                return scripted, record
            record = await scripted.through("authorise")
            assert record.incident.status == "awaiting_approval"
            return scripted, record

        yield investigate


async def test_one_approval_restarts_a_stopped_service_and_verifies_it(waiting):
    scripted, record = await waiting(host())
    await scripted.approve(record.chosen)
    record = await scripted.through("execute", "verify")
    assert [(each["operation"], each["service"]) for each in scripted.probe.ran.values()] == [("restart", "appd")]
    assert (record.incident.status, len(record.of_kind("approval.requested"))) == ("resolved", 1)
    assert [each.met for each in record.check_outcomes] == [True, True]
    assert scripted.clock.at - NOW < timedelta(minutes=2)


async def test_a_fix_that_is_set_to_ask_me_reaches_an_approver_and_is_no_dry_run(waiting, tmp_path, monkeypatch):
    script_hosts(monkeypatch)
    (tmp_path / "saved").mkdir()
    async with allowing(tmp_path / "saved") as site:
        await site.save(hosts=write_hosts("app-1"))
        await site.set("appd", "restart", "ask")
        monkeypatch.setattr(OnHost, "allowing", site)
        _, record = await waiting(host())
        assert (record.chosen.action.target, record.authorisation.rule) == ("app", "Allowed fixes")
        assert await site.environment.explain_not_live(record.chosen.action) == ""


@pytest.mark.full
@pytest.mark.parametrize("change", ["turned off", "disconnected", "broken"])
async def test_a_fix_that_has_run_is_undone_although_its_right_has_ended(waiting, tmp_path, monkeypatch, change):
    probe = script_hosts(monkeypatch)
    (tmp_path / "saved").mkdir()
    async with allowing(tmp_path / "saved") as site:
        await site.save(hosts=write_hosts("app-1"))
        await site.set("appd", "restore_file", "ask")
        monkeypatch.setattr(OnHost, "allowing", site)
        scripted, record = await waiting(host(changes=(EDIT,)))
        scripted.helps = False
        await scripted.approve(record.chosen)
        await scripted.through("execute")
        if change == "turned off":
            await site.set("appd", "restore_file", "off")
        else:
            texts = {} if change == "disconnected" else {"policy": "rules = 1", "hosts": "live = 1"}
            async with site.commander.database.write() as unit:
                await write_sections(site.commander.database, unit, SavedSections(texts=texts))
            await site.refresh()
        decided = await site.commander.stages.gate.decide(record.incident, record.chosen, site.environment)
        assert decided.decision == "deny"
        record = await scripted.through("verify")
    assert [(request["version"], request["current"]) for request in probe.ran.values()] == [("v1", "v2"), ("v2", "v1")]
    assert "The action was rolled back." in record.status_reason


@pytest.mark.full
async def test_a_fix_is_verified_by_its_alert_although_the_incident_is_merged_meanwhile(waiting):
    scripted, record = await waiting(host())
    await scripted.approve(record.chosen)
    record, scripted.owner = await scripted.through("execute"), "inc-other"
    merged = {"from": "open", "to": "closed", "reason": ""} | CodedReason("merged", successor="inc-other").fields()
    async with scripted.database.write() as unit:
        await unit.incidents.add(incident("inc-other"))
        await unit.alerts.remove(ALERT.fingerprint, INCIDENT)
        await unit.alerts.save(ALERT, "inc-other")
        await unit.incidents.update(record.incident.updated({"status": "closed", "ended_at": NOW}))
        await record_manual_change(unit, INCIDENT, "incident.status_changed", "Ada", merged)
    record = await scripted.through("verify")
    assert ([outcome.met for outcome in record.check_outcomes], record.incident.status) == ([True, True], "closed")


async def test_an_incident_names_the_setting_that_a_host_lacks_for_its_fix(waiting):
    _, record = await waiting(host(allows=()), is_blocked=True)
    assert record.status_reason == (
        "The configuration does not allow the fix for this cause yet: Restart app (appd) on app-1. Add restart to "
        "`allow` under [service appd] in /etc/incident-commander/probe.ini on app-1. Then investigate again."
    )


async def test_the_approval_of_a_dry_run_does_not_cover_a_real_run(waiting, monkeypatch):
    monkeypatch.setattr(OnHost, "not_live", "Add restart to `live` in IC_HOSTS_FILE.")
    scripted, record = await waiting(host())
    assert approval_row(build_pending_approval(record, CATALOGUE, {})).heading.startswith("Dry run: ")
    scripted.not_live = ""
    await scripted.approve(record.chosen)
    record = await scripted.through("deliberate", "authorise", round=2)
    assert (record.incident.status, scripted.probe.ran) == ("awaiting_approval", {})
    assert approval_row(build_pending_approval(record, CATALOGUE, {})).heading.startswith("Restart")


async def test_one_approval_ends_a_blocking_session_and_verifies_it(waiting):
    scripted, record = await waiting(locked(71))
    await scripted.approve(record.chosen)
    record = await scripted.through("execute", "verify")
    assert [request["values"] for request in scripted.probe.ran.values()] == [{"session": "71@9"}]
    assert record.incident.status == "resolved"


@pytest.mark.full
async def test_a_runbook_that_does_not_help_is_undone_by_the_one_that_it_names(waiting):
    drain = OWN | {"name": "drain", "propose": True, "fixes": ["resource_leak"], "undo": "resume"}
    scripted, record = await waiting(leaking(drain, OWN | {"name": "resume"}))
    scripted.helps = False
    await scripted.approve(record.chosen)
    await scripted.through("execute", "verify")
    assert [request["runbook"] for request in scripted.probe.ran.values()] == ["drain", "resume"]


async def test_a_person_can_order_a_runbook_that_the_host_names(waiting, monkeypatch):
    scripted, _ = await waiting(host(runbooks=("flush",)))
    monkeypatch.setattr(orders, "collect_telemetry", stages.base.collect_telemetry)
    desk = orders.Orders(scripted.database, scripted, CATALOGUE, scripted._stages().gate, AsyncMock())
    with pytest.raises(NotPossible, match="policy file of the service's host"):
        await desk.give(INCIDENT, "Ada", OrderAsked(action="restart", target="edge", reason="Try it."))
    await desk.give(INCIDENT, "Ada", OrderAsked(action="runbook", target="app", reason="Try it."))
    await scripted.through("deliberate", "authorise", "execute")
    assert [each["runbook"] for each in scripted.probe.ran.values()] == ["flush"]


async def test_only_the_change_that_the_plan_undoes_is_shown_with_its_time(waiting):
    first = EDIT.updated({"at": BEGAN - timedelta(minutes=9)})
    restore = {"at": BEGAN - timedelta(minutes=6), "previous_version": "v2", "version": "v3", "is_by_probe": True}
    again = EDIT.updated({"previous_version": "v3", "version": "v4"})
    scripted, record = await waiting(host(changes=(first, EDIT.updated(restore), again)))
    (row,) = map(build_diff_row, await read_file_diffs(scripted.database, ADA, INCIDENT))
    assert (row.title, row.plans) == (f"{PATH} on app-1 at {again.at:%Y-%m-%d %H:%M:%S} UTC", (record.chosen.digest,))


def test_the_approval_dialog_looks_for_the_approvals_plan_among_those_of_each_change():
    lookups = re.findall(r'(\w+)\?\.\["plans"]\.includes\((\w+)\?\.\["plan"]', str(render_approval_options()))
    assert lookups
    assert all(change != approval for change, approval in lookups)


async def test_a_request_is_withdrawn_if_the_file_is_changed_again(waiting, monkeypatch):
    scripted, record = await waiting(host(changes=(EDIT,)))
    environment = await scripted.environment(None)
    assert await scripted._stages().other_cause(record, environment) == ""

    again = EDIT.updated({"at": NOW, "previous_version": "v2", "version": "v3"})
    monkeypatch.setattr(
        stages.base, "collect_telemetry", AsyncMock(return_value=(observed(host(changes=(EDIT, again))), None))
    )
    reason = await scripted._stages().other_cause(record, environment)
    assert explain_denial_or_expiry(approval(record.chosen).updated({"answer": "expired", "reason": reason})) == (
        "The approval request was withdrawn. The file was changed again after this fix was proposed."
    )


async def test_a_restore_that_does_not_help_is_undone_and_only_signed_in_people_see_its_diff(waiting, caplog):
    caplog.set_level(logging.DEBUG, "incident_commander")
    scripted, record = await waiting(host(changes=(EDIT.updated({"manager": "puppet"}),)))
    asked, scripted.helps = build_pending_approval(record, CATALOGUE, {}), False
    card = approval_row(asked)
    assert (card.text, card.arguments, card.may_cover_class) == (f"Restore {PATH} on app-1", (), False)
    assert "root:app 0640" in card.rationale
    assert card.warnings[0].startswith("Puppet manages")
    assert "Approve every" not in str(build_approval_message(asked, "page"))

    (row,) = map(build_diff_row, await read_file_diffs(scripted.database, ADA, INCIDENT))
    assert ("\n".join(line.text for line in row.lines), row.plans) == (DIFF, (asked.plan,))
    for outsider in (Operator(name="", proof=""), replace(ADA, rights=Rights()), replace(ADA, log_access=("edge",))):
        assert await read_file_diffs(scripted.database, outsider, INCIDENT) == []
    assert len(await read_file_diffs(scripted.database, replace(ADA, log_access=("app",)), INCIDENT)) == 1

    await scripted.approve(record.chosen)
    record = await scripted.through("execute", "verify", "communicate")
    assert [(each["version"], each["current"]) for each in scripted.probe.ran.values()] == [("v1", "v2"), ("v2", "v1")]
    assert record.incident.status == "escalated"
    assert scripted.clock.at - NOW < timedelta(minutes=5)

    # Notifications, webhooks, cards, the status page and postmortems are all computed from these two.
    async with scripted.database.read() as unit:
        stored = [await load_snapshot(unit, INCIDENT), *record.events]
    sent = [
        build_approval_message(asked, "page"),
        write_postmortem(record.incident, record.events),
        caplog.text,
    ]
    assert "eighty" not in str([*stored, *sent, asked])


async def test_the_approval_shows_the_diff_from_the_present_file_to_the_restored_one(waiting):
    opened_up = EDIT.updated({"now": EDIT.now.updated({"mode": "0666"})})
    scripted, record = await waiting(host(changes=(opened_up,)))
    (row,) = map(build_diff_row, await read_file_diffs(scripted.database, ADA, INCIDENT))
    assert [line.text for line in row.restore.lines[1:]] == ["-port = eighty", "+port = 8080"]
    assert "from root:app 0666 to root:app 0640" in row.restore.summary
    options = build_approval_rows(build_pending_approval(record, CATALOGUE, {}))
    card = render_approval_page(summary_of_record(record, [ALERT], Snapshot()), options, "Ada", "/ops", [row])
    lines = '<span class="removed">-port = eighty</span><span class="added">+port = 8080</span>'
    assert lines in card.partition('id="approve"')[0]


async def test_the_review_of_an_order_shows_a_change_that_was_made_after_the_diagnosis(waiting, monkeypatch):
    scripted, _ = await waiting(host())
    monkeypatch.setattr(orders, "collect_telemetry", AsyncMock(return_value=(observed(host(changes=(EDIT,))), None)))
    desk = orders.Orders(scripted.database, scripted, CATALOGUE, scripted._stages().gate, AsyncMock())
    draft = await desk.draft(INCIDENT, "Ada", OrderAsked(action="restore_file", target="app", reason="Try it."))

    diffs = await read_file_diffs(scripted.database, ADA, INCIDENT, draft.plan)
    (file,) = (await build_order_review(draft, await scripted.environment(None), diffs)).files
    assert [line.text for line in file.changed_lines] == ["-port = eighty", "+port = 8080"]
    assert await read_file_diffs(scripted.database, replace(ADA, log_access=("edge",)), INCIDENT, draft.plan) == []


async def test_every_place_says_that_part_of_a_fix_cannot_be_shown(waiting, monkeypatch):
    scripted, record = await waiting(host(changes=(EDIT.updated({"diff": ""}),)))
    asked = build_pending_approval(record, CATALOGUE, {})
    (warning,) = asked.warnings
    (row,) = map(build_diff_row, await read_file_diffs(scripted.database, ADA, INCIDENT))
    card = summary_of_record(record, [ALERT], Snapshot())
    places = [*row.restore.warnings, *approval_row(asked).warnings, card.fix, write_body(record)]
    places += [str(build_approval_message(asked, "page")), str(build_proposal_notice(asked, "page"))]
    assert warning.startswith("Part of this fix cannot be shown")
    assert [place for place in places if warning not in place] == []

    monkeypatch.setattr(orders, "collect_telemetry", stages.base.collect_telemetry)
    desk = orders.Orders(scripted.database, scripted, CATALOGUE, scripted._stages().gate, AsyncMock())
    order = OrderAsked(action="restore_file", target="app", reason="Try it.", shown="")
    with pytest.raises(NotPossible, match="cannot be shown") as refusal:
        await desk.give(INCIDENT, "Ada", order)
    given = await desk.give(INCIDENT, "Ada", order.updated({"shown": str(refusal.value)}))
    assert given.plan.warnings == (warning,)


@pytest.mark.full
async def test_one_approval_stops_the_writer_of_a_full_disk_and_moves_its_file(waiting):
    seen = full_disk()
    scripted, record = await waiting(seen.hosts[0], logs=seen.logs, topology=seen.topology)
    scripted.probe.disk_bytes = 10**10
    await scripted.approve(record.chosen)
    record = await scripted.through("execute", "verify")
    assert [request["operation"] for request in scripted.probe.ran.values()] == ["stop_process", "move_file"]
    assert (record.incident.status, len(record.of_kind("approval.requested"))) == ("resolved", 1)
    reasons = [outcome.reason for outcome in record.check_outcomes]
    assert "The condition that the disk / on app-1 has room stayed true for 1 min." in reasons


def open_order_desk(scripted, monkeypatch, seen):
    monkeypatch.setattr(orders, "collect_telemetry", AsyncMock(return_value=(seen, None)))
    return orders.Orders(scripted.database, scripted, CATALOGUE, scripted._stages().gate, AsyncMock())


async def test_an_approval_and_an_order_need_the_role_for_every_touched_service(waiting, monkeypatch):
    scripted, record = await waiting(shared_file().hosts[0])
    assert build_pending_approval(record, CATALOGUE, {}).listed_targets == ("app", "payments")
    desk, asked = (
        open_order_desk(scripted, monkeypatch, shared_file()),
        OrderAsked(action="restore_file", target="app", reason="Try it."),
    )
    own = frozenset({("approve", "app")})
    with pytest.raises(Forbidden, match="approver for payments"):
        await desk.give(INCIDENT, "Ada", asked, Rights(own))
    await desk.give(INCIDENT, "Ada", asked, Rights(own | {("approve", "payments")}))
    await scripted.through("deliberate", "authorise", "execute")
    (request,) = scripted.probe.ran.values()
    assert "others" not in request, "this probe has not said that it accepts the field"


async def test_a_rule_for_a_touched_service_blocks_the_fix_but_not_its_undo(waiting):
    scripted, record = await waiting(shared_file().hosts[0])
    await scripted.approve(record.chosen)
    record, gate = await scripted.through("execute"), scripted._stages().gate
    policy = says("allow").updated({"rules": (*says("allow").rules, rule("deny", "restore_file"))})
    site = replace(await scripted.environment(None), policy=policy)
    assert (await gate.decide(record.incident, record.chosen, site)).rule == "other"
    key = record.of_kind("action.received")[0].payload["idempotency_key"] + UNDO
    assert (await gate.undo(record.chosen, record.tally.certificate, record.incident, site, key)).applied


async def test_an_order_destroys_only_what_it_names(waiting, monkeypatch):
    scripted, _ = await waiting(host())
    twins = [runaway("cpu", 1), runaway("cpu", 1, id="4712:1", pid=4712)]
    busy = observed(with_report(host(state="running"), runaway_processes=twins))
    monkeypatch.setattr(orders.Orders, "sign", AsyncMock(side_effect=lambda order, rights: order))
    for seen, action, target, vague, exact in [
        (full_disk(), "truncate_file", "app-1", {}, {"path": LOG}),
        (full_disk(), "stop_process", "app-1", {}, {"pid": "4711"}),
        (busy, "stop_process", "app-1", {"pid": "4712"}, {"pid": "4711,4712"}),
        (observed(locked(41)), "runbook", "app", {}, {"name": "end-blocking-session", "parameters": "session=41@9"}),
    ]:
        desk = open_order_desk(scripted, monkeypatch, seen)
        asked = OrderAsked(action=action, target=target, arguments=vague, reason="Try it.")
        with pytest.raises(NotPossible, match=re.escape(json.dumps(exact))):
            await desk.give(INCIDENT, "Ada", asked)
        assert (await desk.give(INCIDENT, "Ada", asked.updated({"arguments": exact}))).plan.action.name == action

    moving = OrderAsked(action="move_file", target="app-1", reason="It can be moved back.")
    moved = await open_order_desk(scripted, monkeypatch, full_disk()).give(INCIDENT, "Ada", moving)
    assert moved.plan.action.arguments == {"path": LOG}


async def test_an_order_to_restore_a_file_says_that_none_has_changed(waiting, monkeypatch):
    scripted, _ = await waiting(host())
    desk = open_order_desk(scripted, monkeypatch, observed(host()))
    with pytest.raises(NotPossible, match="No restorable file of app changed"):
        await desk.draft(INCIDENT, "Ada", OrderAsked(action="restore_file", target="app", reason="Try it."))
