"""Every surface words a cause with its title, and says what could not be read if the cause is not known."""

from dataclasses import replace

import pytest

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Hypothesis
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import Gap, Snapshot
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.titles import (
    format_capitalised_title,
    format_diagnosis_title,
    list_diagnosis_quotations,
)
from incident_commander.diagnosis.meaning.errors import parse_error
from incident_commander.diagnosis.meaning.observation_kinds import ObservationKind
from incident_commander.fixes.agents.diagnosis import DiagnosisFindings
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.learning.memory import summarise_for_memory
from incident_commander.incidents.postmortem import write_postmortem
from incident_commander.telemetry.case_folder import read_case
from incident_commander.telemetry.log_parsing.stack_traces import prepend_root_cause
from incident_commander.web.api.mcp.answers import build_incident_explanation
from incident_commander.web.ui.demo import slides
from incident_commander.web.views import memory
from incident_commander.web.views.dashboard import situation
from incident_commander.web.views.dashboard.findings import summarise_agent_finding
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.pages.incident_row import add_story, build_incident_row
from incident_commander.web.views.pages.topology import build_topology_view
from incident_commander.web.views.recording import claims
from incident_commander.web.views.recording.picture import causes
from incident_commander.web.views.terminal.case_report import DiagnosedCase
from incident_commander.web.views.terminal.case_text import format_case_report
from tests.diagnosis.observations.test_walk import FAILING, NOW, POOL_FULL, found, logged
from tests.lab.cause_line import write_cause_line
from tests.oncall.outage import write_body, write_escalation
from tests.telemetry.case_folder.cases import small_case
from tests.web.ui import story
from tests.web.views.test_card import card_text
from tests.web.views.test_known_place import LOCATED, record_of

READ_ONLY = "mysql is read-only and refuses writes"
TIMEOUT = Gap(signal="metrics", reason="Prometheus timed out", remedy="check it")
UNREADABLE = Gap(signal="logs", reason="web.log cannot be read: Permission denied", remedy="allow it")
NO_TRACES = Gap(signal="traces", reason="no source of traces is configured", remedy="connect one", has_no_source=True)


@pytest.fixture(scope="module")
def read_only() -> Diagnosis:
    return found(replace(FAILING, logs=logged("web", "mysql: server is running with the --read-only option")))


def as_released(diagnosis: Diagnosis) -> Diagnosis:
    """The diagnosis as a version without titles stored it."""
    hypotheses = tuple(each.updated({"title": ""}) for each in diagnosis.hypotheses)
    return diagnosis.updated({"title": "", "quotations": (), "hypotheses": hypotheses})


def _first_finding(record: IncidentRecord) -> str:
    """The conclusion in the picture on /transparency."""
    diagnosis = record.diagnosis
    node = causes.build_cause_nodes(diagnosis)[0] if diagnosis.cause else causes.build_inconclusive_node(diagnosis)
    return " ".join((node.title, *node.notes))


def surfaces(diagnosis: Diagnosis, tmp_path) -> dict[str, str]:
    """What each page, message and report says about the cause."""
    record = record_of(diagnosis)
    page = story.all_tabs(record.events, shown=record.incident)
    findings = DiagnosisFindings(diagnosis=diagnosis, nothing=0.05, evidence=(), confidence=0.6)
    printed = format_case_report(DiagnosedCase(read_case(small_case(tmp_path / "data")), findings, 0.1))
    explained = build_incident_explanation(record)
    resolved = record_of(diagnosis, "resolved")
    told = build_story(record)
    row = add_story(build_incident_row(record.incident, "working", told), record.incident, told)
    return {
        "summary": f"{page.overview.cause.headline} {page.overview.cause.missing}",
        "timeline": describe_ledger_event(record.events[-1]).line,
        "notification": write_body(record, (), "https://ops.example", NOW),
        "Slack": str(write_escalation(record)),
        "card": card_text(record),
        "band": f"{row.summary} {situation._outage(record, told)}",
        "agent": summarise_agent_finding("diagnosis", record, told).text,
        "MCP": f"{explained.title} {explained.cause} {explained.missing_data}",
        "diagnose": " ".join(printed.partition("\n\n")[0].split()),
        "question": search_incident_facts(
            "What is the status?", IncidentData("inc-1", record, (), Snapshot(), "working")
        ).text,
        "postmortem": write_postmortem(resolved.incident, resolved.events),
        "memory": memory._describe_diagnosed_cause(summarise_for_memory(resolved, ())),
        "transparency": _first_finding(record),
        "slide": str(slides._cause(record)),
    }


@pytest.mark.parametrize("stored", [lambda diagnosis: diagnosis, as_released], ids=["new", "released"])
def test_a_cause_without_a_kind_of_fault_has_the_same_title_everywhere(read_only, stored, tmp_path):
    diagnosis = stored(read_only)
    assert diagnosis.cause.fault == "unknown"
    record = record_of(diagnosis)
    page = story.all_tabs(record.events, shown=record.incident)
    node = next(each for each in build_topology_view(record, FAILING.topology.calls).nodes if each.role == "cause")
    plan = story.RAISE_POOL.updated(
        {"addresses": "unknown", "action": story.RAISE_POOL.action.updated({"target": "mysql"})}
    )
    texts = surfaces(diagnosis, tmp_path) | {
        "evidence tab": f"{page.hypotheses[0].title} {page.hypotheses[0].fault}",
        "map": f"{node.name} {node.note}",
        "claims": next(claims._hypotheses(record)).text,
        "plan": describe_plan_reason(plan, diagnosis),
    }
    assert [name for name, said in texts.items() if READ_ONLY not in said] == []
    assert [name for name, said in texts.items() if "unknown" in said.lower() or "not known" in said] == []
    assert "--read-only option" in page.overview.cause.quotation


def test_the_quotations_follow_the_title_and_the_headline_has_both(read_only):
    (quotation,) = read_only.quotations
    assert read_only.title == READ_ONLY
    assert quotation.startswith('web logged "mysql: server is running with the --read-only option"')
    assert read_only.headline.startswith(f"{READ_ONLY}: {quotation}")
    line = write_cause_line(record_of(read_only))
    assert line == f"Likely: {READ_ONLY}. Evidence: {quotation}."


def test_an_inconclusive_diagnosis_has_a_title_that_does_not_read_like_a_cause():
    lead = found(replace(FAILING, logs=POOL_FULL))
    assert lead.title == "unconfirmed: web has exhausted a pool of connections or workers, reason unknown"
    assert format_diagnosis_title(as_released(lead)) == lead.title.removesuffix(", reason unknown")
    without_quotation = Diagnosis(verdict="inconclusive", hypotheses=LOCATED.hypotheses)
    assert format_diagnosis_title(without_quotation) == "unconfirmed: the problem is at or behind tariffs"
    assert found(replace(FAILING, metrics=())).title == "no cause was found"
    assert format_diagnosis_title(LOCATED) == "tariffs is failing; the reason is not known"
    assert format_capitalised_title(Diagnosis(verdict="inconclusive")) == "No cause was found"


@pytest.mark.parametrize(
    ("own", "title"),
    [("cart has no ready pods", "cart has no ready pods"), ("", "cart is down"), ("cart " * 13, "cart is down")],
)
def test_a_defect_gives_its_own_title_or_else_that_of_its_kind_of_fault(own, title):
    what = f"The container of cart crashes{', and restarts' * 50}; it cannot reach 10.0.0.7:6379"
    defect = Defect(
        service="cart", fault="service_down", check="c", object="Pod a/cart", what=f"{what}.", fix="Fix it.", since=NOW
    ).updated({"title": own})
    cause = Hypothesis(rank=1, service="cart", fault="service_down", probability=0.9, defect=defect)
    diagnosis = Diagnosis(verdict="likely", hypotheses=(cause,))
    assert (format_capitalised_title(diagnosis), list_diagnosis_quotations(diagnosis)) == (title, (what,))
    record = record_of(diagnosis)
    assert what in write_cause_line(record)
    assert what in write_postmortem(record.incident, record.events)


@pytest.mark.parametrize(
    ("service", "name"),
    [
        ("SQL Server Always On Group 2 (Frankfurt DC)", "SQL Server Always On Group…"),
        ("arn:aws:rds:eu-west-1:123456789012:db:orders", "orders"),
        ("arn:aws:sqs:eu-west-1:123456789012:orders", "orders"),
        ("Order Service", "Order Service"),
    ],
)
@pytest.mark.parametrize(("verdict", "prefix"), [("likely", ""), ("inconclusive", "unconfirmed: ")])
def test_a_long_name_is_shortened_and_the_statement_is_kept(service, name, verdict, prefix):
    cause = Hypothesis(rank=1, service=service, fault="connection_pool_exhaustion", probability=0.9)
    title = format_diagnosis_title(Diagnosis(verdict=verdict, hypotheses=(cause,)))
    assert title == f"{prefix}the connection pool of {name} is exhausted"


def test_a_bare_401_does_not_claim_that_a_password_is_rejected():
    lead = found(replace(FAILING, logs=logged("web", "GET /cart HTTP/1.1 401 Unauthorized")))
    assert lead.title == "unconfirmed: authentication fails at web"


def test_lines_that_differ_are_not_counted_as_repetitions(read_only):
    lines = logged("web", "mysql: server is running with the --read-only option")
    numbered = tuple(replace(each, message=f"request={1000 + n} {each.message}") for n, each in enumerate(lines))
    assert f'web logged {len(lines)} lines like "request=' in found(replace(FAILING, logs=numbered)).quotations[0]
    assert f'option" {len(lines)} times since' in read_only.quotations[0]


EXPIRED = "x509: certificate has expired"
BROWSER = f'agent="{"Mozilla/5.0 (Macintosh) " * 8}"'


@pytest.mark.parametrize(
    ("line", "excerpt"),
    [
        (f'Post "https://tax:8443/v2?{"a=1&" * 60}": {EXPIRED}', f"…https://tax:8443… {EXPIRED}"),
        (f'Post "https://tax:8443/v2?{"a=1&" * 600}": {EXPIRED}', f'Post "https://tax:8443/…": {EXPIRED}'),
        (f'Post "https://app:4711@tax/v2?{"a=1&" * 60}": {EXPIRED}', f"…{EXPIRED}"),
        (f'id=7 {BROWSER} err="{EXPIRED}"', f'…err="{EXPIRED}"'),
        (f'id=7 err="Post https://tax/v2?{"a=1&" * 60}: {EXPIRED}"', f'…err="…https://tax… {EXPIRED}"'),
    ],
    ids=["host", "very long line", "password", "after a value", "inside a value"],
)
def test_a_quotation_marks_an_omitted_beginning_and_keeps_the_host_in_it(line, excerpt):
    assert parse_error(line).excerpt == excerpt
    assert parse_error(prepend_root_cause(line)).excerpt == excerpt


def test_a_statement_that_is_too_long_for_a_title_is_refused():
    with pytest.raises(ValueError, match="has 13 words; shorten it to at most 12"):
        ObservationKind(statement="word " * 13, weight=1)


REQUEST = f'client: 10.8.1.22, server: shop.example, request: "GET /{"catalogue/" * 12} HTTP/1.1"'


@pytest.mark.parametrize(
    ("line", "decisive"),
    [
        (
            f'connect() failed (111: Connection refused) to upstream, {REQUEST}, upstream: "http://10.8.0.5:8081/a"',
            'upstream: "http://10.8.0.5:8081',
        ),
        (
            f"{'loading, ' * 20}Permission denied for the file /srv/{'shop/' * 14}orders.db {'and so on ' * 20}",
            "shop/orders.db",
        ),
    ],
)
def test_a_shortened_quotation_keeps_the_address_or_name_that_follows_its_reason(line, decisive):
    excerpt = parse_error(line).excerpt
    assert decisive in excerpt
    assert excerpt.endswith("…")


def test_a_shortened_quotation_does_not_take_a_password_for_a_port():
    assert "4711" not in parse_error(f"Connection refused, {REQUEST} {REQUEST} at redis://app:4711@cache/0").excerpt


@pytest.mark.parametrize("kind", ["nothing found", "lead", "failing service"])
def test_what_could_not_be_read_stands_next_to_every_unknown_cause(kind, tmp_path):
    diagnosis = {
        "nothing found": Diagnosis(verdict="inconclusive"),
        "lead": found(replace(FAILING, logs=POOL_FULL)),
        "failing service": LOCATED,
    }[kind].updated({"gaps": (NO_TRACES, UNREADABLE, TIMEOUT)})
    missing = "Missing data: Prometheus timed out; web.log cannot be read: Permission denied. Not connected: traces"
    texts = surfaces(diagnosis, tmp_path)
    if not diagnosis.hypotheses:
        assert texts.pop("slide") == "None"
    assert [name for name, said in texts.items() if missing not in said] == []


def test_many_failures_of_one_source_do_not_hide_another_source():
    queries = (TIMEOUT.updated({"reason": f"query {number} timed out"}) for number in range(3))
    said = describe_missing_data(Diagnosis(verdict="inconclusive", gaps=(*queries, UNREADABLE)))
    assert said == "Missing data: query 0 timed out; web.log cannot be read: Permission denied (and 2 more)."


def test_a_known_cause_is_not_followed_by_missing_data(read_only):
    record = IncidentRecord(
        story.incident("escalated", None), record_of(read_only.updated({"gaps": (TIMEOUT,)})).events
    )
    assert "Missing data" not in write_body(record, (), "https://ops.example", NOW)
