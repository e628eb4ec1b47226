"""A defect in a cluster is reported with its fix everywhere, its texts stay text, and side notes stay quiet."""

import json
from dataclasses import replace

import pytest

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Evidence, Hypothesis
from incident_commander.core.event import NewEvent
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, Snapshot
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.oncall.channels.message import NO_COMMAND
from incident_commander.telemetry.unconfigured import build_live_environment
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.views.dashboard.cards import build_agent_cards
from incident_commander.web.views.markdown import convert_markdown_to_html
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.page import build_incident_header, build_incident_tab
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.pages.incident_row import add_alert_details, build_incident_rows
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.folder import RecordingsFolder
from incident_commander.web.views.reports.public_postmortem import draft_public_postmortem
from tests.core.access.team import team_in
from tests.oncall.outage import write_body, write_escalation
from tests.web.ui import story
from tests.web.views.pages.test_fix_card import CONNECTED

SELECTOR = Defect(
    service="cart",
    fault="routing_misconfiguration",
    check="selector_without_pods",
    title="the Service cart selects no pods",
    object="Service shop/cart",
    what="Service cart selects app=<b>carts</b>, but its pods have app=cart, so it has no endpoints.",
    fix="Change the selector of Service cart to app=cart.",
    command="""kubectl -n shop patch service cart -p '{"spec":{"selector":{"app":"cart"}}}' && echo <done>""",
    since=story.at(0),
    affected=("cart", "storefront"),
)
OLD_JOB = Defect(
    service="payroll",
    fault="service_down",
    check="failed_job",
    object="Job finance/payroll",
    what="Job payroll failed after 6 attempts.",
    fix="Read the logs of Job payroll.",
    since=story.at(-300_000),
)
OWN_NOTE = OLD_JOB.updated(
    {"service": "cart", "object": "Job shop/sweep", "what": "Job sweep failed.", "fix": "Run it again."}
)


def diagnosis_of(defect: Defect) -> Diagnosis:
    seen = Evidence(signal="cluster", what=defect.what, when=defect.since, weight=5, provenance=story.SIMULATED)
    effect = seen.updated({"what": "The defect also affects storefront.", "weight": 0.2})
    cause = Hypothesis(
        rank=1, service=defect.service, fault=defect.fault, probability=0.93, evidence=(seen, effect), defect=defect
    )
    return Diagnosis(
        verdict="likely",
        hypotheses=(
            cause,
            Hypothesis(rank=2, service="payroll", fault=OLD_JOB.fault, probability=0.01, defect=OLD_JOB),
        ),
        blast_radius=defect.affected,
        gaps=(Gap(signal="cluster", reason="the role may not list ingresses", remedy="update the role"),),
        next_question=defect.fix,
        side_notes=(OLD_JOB, OWN_NOTE),
    )


def data_of(defect: Defect = SELECTOR, status: str = "escalated", *more) -> IncidentData:
    """An incident of an installation without metrics."""
    events = story.events(("diagnosis.made", "diagnosis", story.json(diagnosis_of(defect)), 70.0), *more)
    record = IncidentRecord(story.incident(status, None).updated({"services": ("cart",)}), events)
    return IncidentData("inc", record, (), Snapshot(), "needs_you", live=build_live_environment(DenyAll()))


def message_of(data: IncidentData) -> str:
    return write_body(data.record, (), "https://ic.example/ops/incidents/1", story.at(300))


def test_the_first_screen_says_once_what_is_wrong_and_how_to_fix_it():
    page = build_incident_header(data_of(), story.at(300)) | build_incident_tab(data_of(), "now", story.RULE)
    assert page.overview.cause.headline == "Likely: the Service cart selects no pods."
    assert page.overview.cause.quotation == f"Evidence: {SELECTOR.what}"
    assert (page.fix.next_step, page.fix.command) == (SELECTOR.fix, SELECTOR.command)
    assert page.overview.affected == "cart, storefront"
    shown = page.model_dump_json()
    assert [shown.count(said) for said in ("has no endpoints", SELECTOR.fix, "payroll", "No metrics")] == [1, 1, 0, 0]


@pytest.mark.parametrize(("rollout", "link"), [("", ""), ("rev7-abcdefg", "Change the allowed fixes")])
def test_more_actions_are_recommended_only_if_one_could_cure_the_defect(rollout, link):
    voted = next(each for each in story.TOLD if each[0] == "quorum.reached")
    data = data_of(SELECTOR.updated({"rollout": rollout}), "escalated", voted)
    assert build_incident_tab(replace(data, live=CONNECTED), "now", story.RULE).fix.remedy.link == link


def test_while_the_agents_work_the_fix_is_offered_next_to_the_next_step():
    card = build_incident_tab(data_of(status="open"), "now", story.RULE).fix
    assert (card.manual_fix, card.command) == (SELECTOR.fix, SELECTOR.command)
    assert f"Manual fix: {SELECTOR.fix}\nCommand: {SELECTOR.command}\n" in message_of(data_of(status="open"))


@pytest.mark.parametrize(
    ("status", "more"), [("closed", ()), ("open", (("action.requested", "response", {"plan": "0" * 64}, 80.0),))]
)
def test_nobody_is_asked_to_run_the_command_during_an_action_or_after_the_end(status, more):
    assert "kubectl" not in message_of(data_of(SELECTOR, status, *more))
    assert search_incident_facts("What should I do?", data_of(SELECTOR, status, *more)).command == ""


def test_the_dashboard_and_the_timeline_say_what_is_wrong():
    assert build_agent_cards([data_of().record])[1].finding == f"Likely: {SELECTOR.title}."
    (row,) = build_incident_tab(data_of(), "timeline", story.RULE).timeline
    assert (row.title, row.detail) == (f"Likely cause: {SELECTOR.title}", f"Evidence: {SELECTOR.what}")


def test_the_evidence_tab_keeps_the_fix_and_lists_the_side_notes():
    page = build_incident_tab(data_of(status="closed"), "why", story.RULE)
    cause = page.hypotheses[0]
    assert (cause.evidence[0].signal, page.gaps[0].signal) == ("Kubernetes", "Kubernetes")
    assert (cause.evidence[0].what, cause.defect.command) == (SELECTOR.what, SELECTOR.command)
    assert cause.defect.about.startswith("Service shop/cart, since ")
    assert [row.what for row in page.side_notes] == [OLD_JOB.what, OWN_NOTE.what]


def test_questions_and_assistants_get_the_defect_and_the_side_notes():
    answer = search_incident_facts("How do I fix it?", data_of())
    assert answer.text.startswith(SELECTOR.fix)
    assert answer.command == SELECTOR.command
    assert SELECTOR.what in search_incident_facts("Is cart ok?", data_of()).text
    assert OLD_JOB.what in search_incident_facts("Is payroll healthy?", data_of()).text
    explained = build_incident_explanation(data_of().record)
    assert (explained.defect, explained.side_notes) == (SELECTOR, (OLD_JOB, OWN_NOTE))


def test_messages_have_the_sentence_the_fix_and_the_command():
    assert f"Likely: {SELECTOR.title}. Found by the built-in checks.\nEvidence: {SELECTOR.what}\n" in message_of(
        data_of()
    )
    assert f"\n{SELECTOR.fix}\nCommand: {SELECTOR.command}\n" in message_of(data_of())
    blocks = write_escalation(data_of().record)["blocks"]
    cause, _, step, command = (block["text"]["text"] for block in blocks[2:6])
    assert "app=&lt;b&gt;carts" in cause
    assert step == f"*Next step*\n{SELECTOR.fix}"
    assert command.startswith("```kubectl -n shop")
    assert command.endswith("' &amp;&amp; echo &lt;done&gt;```")


@pytest.mark.parametrize(
    "command", ["kubectl " + "x" * 3000, "kubectl apply -f - <<EOF\nkind: Pod\nEOF", "kubectl ```"]
)
def test_a_command_that_a_message_cannot_carry_whole_is_left_out(command):
    defect = SELECTOR.updated({"command": command})
    for sent in (
        message_of(data_of(defect)),
        json.dumps(write_escalation(data_of(defect).record)),
    ):
        assert NO_COMMAND in sent
        assert "kubectl" not in sent


def test_only_the_internal_postmortem_has_the_defect_and_its_texts_stay_text():
    record = data_of(SELECTOR.updated({"command": "kubectl get pods\n```\n# <i>x</i>"}), "closed").record
    html = convert_markdown_to_html(write_postmortem(record.incident, record.events))
    assert html.count("Service cart selects app=&lt;b&gt;carts&lt;/b&gt;, but") == html.count(SELECTOR.fix) == 1
    assert "<pre><code>kubectl get pods\n```\n# &lt;i&gt;x&lt;/i&gt;\n</code></pre>" in html
    assert "payroll" not in html
    assert "After each change to the manifests of cart, test that it is reachable" in html
    public = draft_public_postmortem(record, ())
    assert "a network configuration error" in public
    assert not any(word in public for word in ("cart", "kubectl", "payroll"))


def test_a_failed_node_is_named_as_what_failed():
    data = data_of(SELECTOR.updated({"service": "worker-3", "fault": "node_failure", "title": ""}), "closed")
    record = data.record
    assert build_incident_tab(data, "now", story.RULE).overview.affected == "cart, storefront"
    assert "Likely: worker-3 has failed." in write_postmortem(record.incident, record.events)


async def diagnosed(team) -> str:
    """The id of a stored incident of cart that SELECTOR causes."""
    key = await team.incident("cart")
    async with team.commander.database.write() as unit:
        for number, diagnosis in enumerate((story.DIAGNOSIS, diagnosis_of(SELECTOR))):
            made = {"kind": "diagnosis.made", "actor": "diagnosis", "clock": "wall", "payload": story.json(diagnosis)}
            await unit.ledger.append(NewEvent(key=f"d{number}", incident_id=key, occurred_at=story.at(70), **made))
    return key


async def test_the_list_shows_the_newest_defect_and_a_limited_role_sees_only_its_own_services(tmp_path):
    async with team_in(tmp_path, anonymous="none") as team:
        key, member = await diagnosed(team), await team.member("viewer:Cart")
        async with team.commander.database.read() as unit:
            incident = (await unit.incidents.get(key)).updated({"verdict": "likely"})
            (row,) = await add_alert_details(unit, await build_incident_rows(unit, [incident], "needs_you"), "")
        assert row.summary == f"Likely: {SELECTOR.title}."
        for path in (f"/api/incidents/{key}", f"/api/incidents/{key}/timeline"):
            whole, limited = (await team.operator.get(path)).text, (await member.get(path)).text
            assert all(said in whole for said in ("payroll", "storefront"))
            assert not any(said in limited for said in ("payroll", "storefront"))
            assert all(said in limited for said in (SELECTOR.fix, OWN_NOTE.what))
        pages = Pages(team.commander.operations, RecordingsFolder(tmp_path))
        for tab in ("now", "why", "timeline", "postmortem"):
            address = replace(PageAddress.of(f"/ops/incidents/{key}", {"tab": tab}), within=("cart",))
            shown = (await pages.page(address)).model_dump_json()
            assert "has no endpoints" in shown
            assert not any(said in shown for said in ("payroll", "storefront"))
