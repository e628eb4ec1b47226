"""Explains why the agents took no action in an incident, and what the user can do about it."""

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.fixes.plan import TRUST_RULE, Authorisation
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import has_finding
from incident_commander.core.texts.stored_reasons import update_stored_wording
from incident_commander.incidents.collecting.observe import has_telemetry

from .data import IncidentData

METRICS, ACTIONS = "/ops/setup#metrics", "/ops/setup#actions"
_MAX_REASON_CHARACTERS = 1200
"""A limit for absurd input only. A list of settings that is cut short cannot be followed."""


class InactionReason(Value):
    """The reason why the agents took no action, and the remedy. `link` is the text of the link to `href`."""

    reason: str = ""
    remedy: str = ""
    link: str = ""
    href: str = ""
    without_cause: bool = False


def explain_inaction(data: IncidentData) -> InactionReason | None:
    """Return why the agents could not fix an escalated incident. Return None if they acted or are still working."""
    record, newest = data.record, data.record.newest_investigation
    if record.incident.status != "escalated" or newest.latest("action.requested"):
        return None
    if data.is_blind:
        return explain_missing_telemetry(data)
    decided = record if record.incident.stage and newest.tally is None else newest  # until a new vote, the last counts
    stated = InactionReason(
        reason=text.format_clause_as_sentence(
            text.format_as_one_line(update_stored_wording(record.status_reason), _MAX_REASON_CHARACTERS)
        )
    )
    plan, found = decided.chosen, decided.diagnosis
    if decided.tally is None and plan is None:
        return _mark_as_earlier_result(stated, record)
    if plan is None or plan.action is None:
        return _no_fix(data, decided) if found and found.cause else _no_cause(data)
    fix, authorisation = text.describe_plan(plan), decided.authorisation
    if authorisation is not None and authorisation.decision == "deny":
        return _explain_policy_denial(data, authorisation, fix)
    if record.coded_status_reason.code == "silenced":
        return InactionReason(
            reason=f"The alerts were silenced, so the agents did not run their fix: {fix}.",
            remedy="The agents try again when the silence ends.",
            link="Manage silences",
            href="/ops/silences",
        )
    if decided.approval is not None and decided.approval.answer != "approved":
        return stated.updated({"link": "Review the proposed fixes", "href": "?tab=decision"})
    if data.live is not None and data.live.executor is None and authorisation is not None:
        return _no_actions(fix)
    return stated.updated({"link": "See the decision", "href": "?tab=decision"})


def _mark_as_earlier_result(stated: InactionReason, record: IncidentRecord) -> InactionReason:
    """While a new investigation runs, say that a reason is the result of the one before."""
    if len(record.investigations) <= 1 or record.incident.stage in (None, "communicate"):
        return stated
    return InactionReason(reason="The agents are investigating again.", remedy=f"Their last result: {stated.reason}")


def explain_missing_telemetry(data: IncidentData) -> InactionReason:
    """Return the explanation for an incident for which the agents had no telemetry."""
    has_cause = data.record.diagnosis is not None and data.record.diagnosis.cause is not None
    has_lead = data.record.diagnosis is not None and has_finding(data.record.diagnosis)
    unconfirmed = "the agents could not confirm the cause or propose a fix"
    if data.live is not None and has_telemetry(data.live):
        over = data.record.incident.ended_at is not None
        result = unconfirmed if has_lead else "no cause could be found"
        return InactionReason(
            without_cause=not has_cause,
            reason=f"No metrics were connected during the last investigation, so {result}.",
            remedy="" if over else "Metrics are connected now. Select More, then Investigate again.",
        )
    return InactionReason(
        without_cause=not has_cause,
        reason=f"No metrics are connected, so {unconfirmed if has_lead else 'no cause can be found'}.",
        remedy=f"Connect Prometheus, CloudWatch or Datadog to get {'' if has_cause else 'a root cause, '}plots and a "
        "proposed fix.",
        link="Connect metrics",
        href=METRICS,
    )


def _no_cause(data: IncidentData) -> InactionReason:
    found = data.record.diagnosis
    unread = next((gap for gap in (found.gaps if found else ()) if gap.signal == "metrics"), None)
    place = found.place if found else None
    if unread is not None and place is None and not data.snapshot.traces:
        return InactionReason(
            without_cause=True,
            reason="The built-in checks found no cause, because they could not read the metrics.",
            remedy=text.format_clause_as_sentence(text.format_as_one_line(unread.reason, 300)),
            link="Open the metrics setup",
            href=METRICS,
        )
    if place is not None:
        return InactionReason(
            without_cause=True,
            reason=f"The agents traced the problem to {place.service}, but they do not act until they know why it is "
            "failing.",
            link="See the evidence",
            href="?tab=evidence",
        )
    return InactionReason(
        without_cause=True,
        reason="The root cause is not known, and the agents do not act on a guess.",
        remedy="If you suspect a service, give the agents a hint." if data.live else "",
        link="See the evidence",
        href="?tab=evidence",
    )


def _may_have_action(defect: Defect) -> bool:
    """Return whether an action could fix a defect, if more actions were set up."""
    if defect.host:
        return bool(defect.cures) or defect.fault in ("service_down", "bad_config")
    return not defect.account and bool(defect.rollout or defect.fault in ("out_of_memory", "node_failure"))


def _no_fix(data: IncidentData, decided: IncidentRecord) -> InactionReason:
    if not any(plan.action for plan in decided.plans):
        defect = decided.diagnosis.defect if decided.diagnosis else None
        if defect and not _may_have_action(defect):
            return InactionReason(reason="The agents have no action for this kind of cause, so a person has to fix it.")
        unavailable = InactionReason(reason="None of the available actions would fix this cause.")
        return unavailable.updated({"link": "Set up more actions", "href": ACTIONS}) if data.live else unavailable
    return InactionReason(
        reason="The agents did not agree on a fix."
        if decided.chosen is None
        else "The agents decided that none of the proposed fixes should run.",
        remedy="You can run a proposed fix yourself." if data.live else "",
        link="See the votes",
        href="?tab=decision",
    )


def _explain_policy_denial(data: IncidentData, authorisation: Authorisation, fix: str) -> InactionReason:
    if authorisation.rule == "kill-switch":
        return InactionReason(
            reason=f"All actions were stopped with the kill switch, so the agents did not run their fix: {fix}.",
            remedy="The agents try again when an approver turns the kill switch off, at the top of any page.",
        )
    if data.live is not None and data.live.executor is None:
        return _no_actions(fix)
    if authorisation.rule == TRUST_RULE:
        return InactionReason(
            reason=f"The trust level is too low for the agents to run their fix: {fix}.",
            remedy="Run it yourself from the Decision tab, or raise the trust level of this action.",
            link="Change trust levels",
            href="/ops/settings?tab=trust",
        )
    return InactionReason(
        reason=f"The policy does not allow the agents' fix: {fix}.",
        remedy=text.format_clause_as_sentence(text.format_as_one_line(authorisation.reason, _MAX_REASON_CHARACTERS)),
        link="Review the allowed actions",
        href=ACTIONS,
    )


def _no_actions(fix: str) -> InactionReason:
    return InactionReason(
        reason=f"No cluster or AWS account is set up for actions, so the agents could not run their fix: {fix}.",
        link="Set up actions",
        href=ACTIONS,
    )
