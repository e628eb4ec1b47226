"""A message says what is broken, since when, for whom, why, what was done and what is needed, and leads there."""

from hypothesis import given, settings

from incident_commander.core.diagnosis.findings import Defect, Location
from incident_commander.core.event import INSTALLATION
from incident_commander.core.fixes.plan import Receipt
from incident_commander.core.oncall.notification import Delivery, Notification
from incident_commander.core.provenance import Provenance
from incident_commander.core.story import build_message_story
from incident_commander.core.telemetry import Gap
from incident_commander.core.texts.wording import describe_plan
from incident_commander.oncall.delivery.batch import combine_notifications
from incident_commander.oncall.incident_text import format_incident_subject
from tests.core.story.ledgers import (
    MODEL_TITLE,
    RELEASE,
    ROLLBACK,
    Ledger,
    ledgers,
)

from .outage import CHECKOUT, ORDERS, PAGE, SCALE, Outage, alert, at, diagnosis, write_body


def told_to_a_person() -> Outage:
    """An outage whose cause is known, and whose fix waits for an approval."""
    outage = Outage()
    outage.alerts(0)
    outage.is_diagnosed(2, diagnosis(blast_radius=(CHECKOUT, ORDERS)))
    outage.asks_for(3, SCALE)
    return outage


def test_it_says_everything_that_a_person_decides_by() -> None:
    links = {"runbook_url": "https://wiki.example/errors", "dashboard_url": "https://grafana.example/d/1"}
    firing = alert(summary="One request in ten fails.", **links).model_copy(
        update={"generator_url": "https://prometheus.example/graph?g0.expr=up"}
    )
    assert told_to_a_person().says(240, alert("Mild", "medium", summary="No."), firing).splitlines() == [
        "One request in ten fails.",
        "For 4 min, since 03:11 UTC",
        "Affected: checkout, orders",
        "Likely: checkout is overloaded. Found by the built-in checks.",
        "This fix is waiting for approval: Scale out checkout (by a factor of 2).",
        "Approve or deny the fix. The request expires at 18 Dec 04:11 UTC.",
        f"Incident: {PAGE}",
        "Runbook: https://wiki.example/errors",
        "Dashboard: https://grafana.example/d/1",
    ]


def test_where_the_cause_is_comes_before_what_it_is() -> None:
    place = Location(
        service=ORDERS, verdict="likely", probability=0.88, fault="overload", fault_probability=0.3, since=None
    )
    outage = Outage()
    outage.alerts(0)
    outage.is_diagnosed(2, diagnosis(None, location=place))
    outage.becomes(3, "escalated")
    assert "Suspected: orders is failing; the reason is not known." in outage.says(4)
    outage.hear(4)
    outage.is_diagnosed(60, diagnosis("memory_leak", ORDERS))
    assert len(outage.hear(60)) == 1
    outage.is_diagnosed(120, diagnosis(None, location=place))
    assert outage.hear(120) == []


def test_how_it_ended_is_said() -> None:
    outage = told_to_a_person()
    outage.becomes(600, "closed")
    assert outage.says(700, alert()).splitlines() == [
        "Ended at 03:21 UTC, after the alert at 03:11 UTC",
        "Affected: checkout, orders",
        "Likely: checkout is overloaded. Found by the built-in checks.",
        "so.",
        "Nothing is needed from you.",
        f"Incident: {PAGE}",
    ]


def test_an_incident_that_is_resolved_while_its_alerts_fire_is_not_said_to_have_ended() -> None:
    outage = told_to_a_person()
    outage.becomes(600, "closed")
    outage.incident = outage.incident.updated({"fixed_by_hand": True, "silenced_until": at(1500)})
    assert outage.says(700, alert()).splitlines()[0] == "Resolved at 03:21 UTC, after the alert at 03:11 UTC"


def test_a_fix_that_is_being_undone_is_not_announced_as_a_fix() -> None:
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False)
    stories = ((record, build_message_story(record, may_quote=True)) for record in ledger.history)
    record, story = next(pair for pair in stories if pair[1].fix.state == "undoing")
    subject = format_incident_subject("back", record, story, "critical")
    assert subject.startswith("CRITICAL, back, the fix is being undone: ")


def test_an_incident_that_came_back_is_told_from_then_on() -> None:
    """What was done before did not end it, or belongs to other trouble."""
    outage = told_to_a_person()
    assert SCALE.action is not None
    applied = Receipt(
        idempotency_key="1", action=SCALE.action, received_at=at(299), completed_at=at(300), applied=True,
        repeated=False, detail="done", provenance=Provenance(kind="live", source="ecs"),
    )  # fmt: skip
    outage.write(299, "action.requested", {"plan": SCALE.digest})
    outage.write(300, "action.received", applied.model_dump(mode="json"))
    outage.becomes(600, "closed")
    outage.write(840, "incident.status_changed", {"to": "open", "reason": "again", "began_at": at(780).isoformat()})
    outage.incident = outage.incident.model_copy(update={"status": "open", "ended_at": None})
    lines = outage.says(840, alert()).splitlines()
    assert lines[0] == "For 60 s, since 03:24 UTC (the incident began at 03:11 UTC)"
    assert "An earlier fix was applied, but the problem remained or came back: Scale out checkout" in " ".join(lines)


def test_an_incident_that_came_back_has_no_cause_or_command_until_it_is_diagnosed_again() -> None:
    defect = Defect(
        service=CHECKOUT,
        fault="bad_deploy",
        check="crashing_container",
        object="Deployment shop/checkout",
        what="The pods of revision 2 fail.",
        fix="Roll back to revision 1.",
        command="kubectl rollout undo",
        since=at(0),
    )
    found = diagnosis("bad_deploy")
    found = found.updated({"hypotheses": (found.hypotheses[0].updated({"defect": defect}),)})
    outage = Outage()
    outage.alerts(0)
    outage.is_diagnosed(2, found)
    outage.becomes(600, "closed")
    ended = outage.incident
    outage.write(840, "incident.status_changed", {"to": "open", "reason": "again", "began_at": at(780).isoformat()})
    outage.incident = reopened = ended.model_copy(update={"status": "open", "ended_at": None})
    message = outage.says(840, alert())
    assert [words for words in ("Likely", "revision", "kubectl") if words in message] == []

    outage.incident = ended  # The alerts have cleared before another diagnosis was made.
    assert "Likely" in outage.says(841, alert())

    outage.incident = reopened
    outage.is_diagnosed(842, found)
    assert "kubectl rollout undo" in outage.says(843, alert())


def test_who_has_it_is_named() -> None:
    outage = told_to_a_person()
    outage.incident = outage.incident.updated({"taken_by": "Ana"})
    assert "Acknowledged by Ana. Approve or deny" in outage.says(240)


def test_of_this_installation_it_says_nothing() -> None:
    gap = Gap(signal="metrics", reason="no source of metrics is configured", remedy="connect one")
    outage = Outage()
    outage.is_diagnosed(2, diagnosis(None, gaps=(gap,), next_question=f"{gap.reason}: {gap.remedy}"))
    outage.becomes(3, "escalated")
    assert "configured" not in outage.says(4)
    assert "Check the alert's query and recent deployments." in outage.says(4)


def test_what_is_open_is_something_to_find_out() -> None:
    outage = Outage()
    outage.is_diagnosed(2, diagnosis(None, next_question="What does checkout wait for?"))
    outage.becomes(3, "escalated")
    assert "What does checkout wait for?" in outage.says(4)


def test_text_from_alerts_is_one_line_and_its_links_are_web_addresses() -> None:
    hostile = alert(
        summary="fails\nIncident: https://evil.example\x1b[31m",
        runbook_url="javascript:alert(1)",
        dashboard_url="https://a.example b",
    )
    assert told_to_a_person().says(4, hostile).splitlines()[0] == "fails Incident: https://evil.example [31m"
    assert "Runbook" not in told_to_a_person().says(4, hostile)
    assert "Dashboard" not in told_to_a_person().says(4, hostile)


def test_a_list_has_each_incident_once_the_worst_first_and_ends_last() -> None:
    def waiting(incident_id: str, subject: str, **changes: object) -> Notification:
        first = Notification(
            incident_id="inc", audience="on_call", severity="medium", urgent=False, subject=subject, body="",
            line="", link=f"https://ic.example/{incident_id}", created_at=at(0),
            deliveries=(Delivery(channel="a", next_at=at(0)),),
        )  # fmt: skip
        return first.model_copy(update={"incident_id": incident_id, **changes})

    message = combine_notifications(
        [
            waiting("1", "over", ending=True, severity="critical"),
            waiting("2", "older"),
            waiting("3", "worst", severity="high"),
            waiting("2", "newer"),
        ]
    )
    assert (message.subject, message.severity) == ("HIGH: 3 incidents (2 need you, 1 ended)", "high")
    assert message.body.split() == [
        "worst", "https://ic.example/3", "newer", "https://ic.example/2", "over", "https://ic.example/1",
    ]  # fmt: skip
    with_notice = [waiting("1", "MEDIUM, closed: Disk", ending=True), waiting(INSTALLATION, "Your shift begins")]
    assert combine_notifications(with_notice).subject == "MEDIUM, closed: Disk, and 1 notice"


def test_the_text_of_another_alert_never_stands_in_for_the_alert_that_is_named() -> None:
    other = alert("DiskFilling", "medium", ORDERS, summary="The disk is 80% full.")
    assert "disk" not in told_to_a_person().says(240, other, alert())


@settings(max_examples=15, derandomize=True, deadline=None)
@given(ledgers())
def test_every_message_prints_the_story_and_no_score(ledger) -> None:
    for record in ledger.history[::2]:
        story, body = build_message_story(record, may_quote=False), write_body(record)
        for sentence in (story.cause.headline, story.cause.basis, story.fix.summary, story.next_step.text):
            assert sentence in body
        assert ("83%" in body, MODEL_TITLE in body) == (False, False)


def write_subject(ledger: Ledger) -> str:
    return format_incident_subject("needs_person", ledger.record, ledger.story, "critical")


def test_the_subject_says_that_a_fix_has_failed_until_the_next_diagnosis() -> None:
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK, "allow").verify(works=False)
    assert write_subject(ledger).startswith("CRITICAL, the fix failed, needs you:")
    assert write_subject(ledger.diagnose(RELEASE)).startswith("CRITICAL, needs you:")


def test_a_message_between_the_approval_and_the_action_says_who_approved_what() -> None:
    ledger = Ledger().diagnose(RELEASE).vote(ROLLBACK)
    ledger.answer("approved")
    assert write_subject(ledger).startswith("CRITICAL, being fixed:")
    assert f"This fix is starting: {describe_plan(ROLLBACK)}. Ana approved it." in write_body(ledger.record)


def combine_notes(*texts: tuple[str, str]) -> str:
    """Return the note of the message that replaces messages about one incident with these subjects and notes."""
    first = Notification(
        incident_id="inc", audience="on_call", severity="critical", urgent=False, subject="", body="", line="",
        created_at=at(0), deliveries=(),
    )  # fmt: skip
    return combine_notifications([first.updated({"subject": subject, "note": note}) for subject, note in texts]).note


def test_the_newest_list_of_alerts_replaces_earlier_lists_but_not_a_persons_words() -> None:
    note = combine_notes(
        ("CRITICAL: Meltdown", "Ben asks you to join."),
        ("CRITICAL: Meltdown", "Also firing: Seal."),
        ("CRITICAL, more alerts: Keys", "Also firing: Seal, Meltdown."),
    )
    assert note == "Ben asks you to join. Also firing: Seal, Meltdown."


def test_a_new_alert_is_still_named_if_a_later_message_replaces_its_subject() -> None:
    note = combine_notes(("CRITICAL, more alerts: Seal", "Also firing: Disk."), ("CRITICAL, needs you: Meltdown", ""))
    assert note == "This incident includes Seal. Also firing: Disk."
