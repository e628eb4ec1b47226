"""Says what a responder should check or do next."""

from incident_commander.core.diagnosis.findings import Defect, Hypothesis
from incident_commander.core.marks import has_kind, mark_text
from incident_commander.core.texts.diagnosis_texts import ASK_THE_DECLARER, CHECK_THE_ALERT
from incident_commander.core.texts.fault_texts import format_hypothesis_phrase, get_fault_text
from incident_commander.core.texts.wording import join_with_and
from incident_commander.diagnosis.changes.overwriting import find_later_releases
from incident_commander.diagnosis.changes.reverting import (
    describe_revert_step,
    format_change_reference,
    list_release_reports,
)
from incident_commander.diagnosis.meaning.observation_kinds import get_observation_kind

from ..confidence import LIKELY, Confidence
from ..context import CauseContext
from ..host_defects import find_advising_observation
from ..incident_reading import IncidentReading
from ..links import is_only_a_lead
from ..proof import WAITING_FAULTS
from ..ranking import Ranking
from ..states import CLEAR_STRENGTH
from .main_observation import find_suspect_state

RECOVERED_STEP = "SERVICE is running again, so it needs no restart. Read its logs to find out why it stopped."

_MIN_RIVAL_PROBABILITY = 0.05
"""The probability at which a cause in another service is worth ruling out."""
_MIN_ONGOING_IMPACT = 0.5
"""Below this impact, in [0, 1], latency and errors count as back to normal."""
_MAX_LISTED_DEPENDENCIES = 3
_MAX_LISTED_INCIDENTS = 3


def describe_next_steps(ranking: Ranking, confidence: Confidence, context: CauseContext) -> str:
    """Return the advice as one or more sentences."""
    top, telemetry = ranking.top, context.reading.telemetry
    is_cause_known = confidence.verdict != "inconclusive"
    sentences = (
        _main_step(ranking, confidence, context),
        next((alert.finding for alert in telemetry.alerts if alert.finding), ""),
        _missing_proof(top, confidence, context) if top and ranking.link != "none" else "",
        describe_revert_step(top, telemetry) if top and is_cause_known else "",
        _second_fault(top, context) if top else "",
        _other_incidents(top if is_cause_known else None, context.reading),
    )
    return " ".join(filter(None, sentences))


def describe_observation_step(hypothesis: Hypothesis, context: CauseContext) -> str:
    """Return what to do about the observation behind a hypothesis, or "" if its kind of fault has the advice."""
    if (on_host := find_advising_observation(hypothesis, context)) and on_host.advice:
        return on_host.advice.fix
    state = find_suspect_state(hypothesis, context)
    if state is None:
        return ""
    if hypothesis.fault == "service_down" and not state.main.is_ongoing:
        return RECOVERED_STEP.replace("SERVICE", hypothesis.service)
    if hypothesis.fault == "unknown" and state.main.is_effect and state.unobserved:
        names = join_with_and(state.unobserved[:_MAX_LISTED_DEPENDENCIES])
        return f"Check {names}, which {hypothesis.service} depends on. No metrics or logs are connected there."
    return get_observation_kind(state.main.kind).step.replace("SERVICE", hypothesis.service)


def _missing_proof(top: Hypothesis, confidence: Confidence, context: CauseContext) -> str:
    """Return what to check if a fault was found, but unknown dependencies keep it from being the cause."""
    proof, reading = confidence.proof, context.reading
    if top.defect or not reading.alerted or confidence.false_alarm:
        return ""
    if proof.is_observed and not proof.is_link_proven:
        return f"Check whether {min(reading.alerted)} depends on {top.service}. No calls between them were seen."
    may_be_waiting = top.fault in WAITING_FAULTS - {"unknown", "service_down"} and not proof.is_observed
    if may_be_waiting and not reading.components.are_calls_known(top.service):
        return f"Also check what {top.service} depends on, because it may be waiting for an undiscovered dependency."
    return ""


def _main_step(ranking: Ranking, confidence: Confidence, context: CauseContext) -> str:
    top = ranking.top
    if confidence.false_alarm:
        return confidence.false_alarm.next_step
    if top is None:
        all_normal = "Check which signal triggered the alert. All available telemetry looks normal now."
        return _suggest_first_look(context.reading) if confidence.gaps or context.reading.is_declared else all_normal
    if is_only_a_lead(top.service, context.reading):
        return _describe_missing_link(top, context.reading)
    if top.defect is not None:
        return _step_for_defect(top, top.defect, confidence, context)
    return (
        describe_observation_step(top, context)
        or _step_for_missing_telemetry(top, confidence, context.reading)
        or _step_for_open_question(top, ranking, confidence, context.reading)
        or _step_for_cause(top, ranking, context.reading)
    )


def _step_for_defect(top: Hypothesis, defect: Defect, confidence: Confidence, context: CauseContext) -> str:
    if confidence.verdict != "inconclusive":
        return defect.fix
    revert = describe_revert_step(top, context.reading.telemetry)
    # A GitOps tool may undo a rollback in the cluster at once.
    fix = revert if has_kind(revert, "drift") else defect.fix
    return f"Check whether this explains the {context.reading.alert_noun}: {defect.what} {fix}"


def _suggest_first_look(reading: IncidentReading) -> str:
    return ASK_THE_DECLARER if reading.is_declared else CHECK_THE_ALERT


def _describe_missing_link(top: Hypothesis, reading: IncidentReading) -> str:
    unlinked = f"{top.service} has a problem too, but nothing links that problem to the {reading.alert_noun}."
    return f"{_suggest_first_look(reading)} {unlinked}"


def _step_for_missing_telemetry(top: Hypothesis, confidence: Confidence, reading: IncidentReading) -> str:
    if top.change is not None and any(gap.signal == "metrics" for gap in confidence.gaps):
        return (
            f"Check whether the change {top.change} broke {top.service}. It was made shortly before the problem, but "
            "there are no metrics to confirm a link."
        )
    is_only_alert = top.fault == "unknown" and all(each.signal == "alerts" for each in top.evidence)
    return _suggest_first_look(reading) if confidence.gaps and is_only_alert else ""


def _step_for_open_question(top: Hypothesis, ranking: Ranking, confidence: Confidence, reading: IncidentReading) -> str:
    if ranking.link == "none":
        return _describe_missing_link(top, reading)
    if confidence.verdict != "inconclusive":
        return ""
    if ranking.harm < _MIN_ONGOING_IMPACT:
        return "Check whether customers are still affected. Latency and errors are back to normal."
    if ranking.service_probability < LIKELY:
        return f"The measurements do not prove any cause. Start with the logs of {top.service}."
    if top.fault != "unknown":
        return ""
    check_logs = f"Check the logs of {top.service} and its requests to external systems."
    if reading.has_resource_metrics(top.service):
        return f"{check_logs} Its measured resources do not explain the problem."
    return f"{check_logs} There are no metrics of its CPU, memory or other resources, so check those too."


def _step_for_cause(top: Hypothesis, ranking: Ranking, reading: IncidentReading) -> str:
    for rival in ranking.hypotheses:
        if rival.service != top.service and rival.probability >= _MIN_RIVAL_PROBABILITY:
            return f"Rule out {format_hypothesis_phrase(rival)}, which is also a possible cause."
    if top.change is not None:
        reports = list_release_reports(top, reading.telemetry.changes)
        if reports and (later := find_later_releases(reports[0], reading.telemetry.changes)):
            newest, faulty = format_change_reference(later[-1].reference), format_change_reference(top.change)
            replaced = mark_text("later_release", f"The later release {newest} has replaced {faulty}.")
            return f"{replaced} Check whether {top.service} has recovered before you roll anything back."
        return (
            f"Check that {top.service} recovers once {format_change_reference(top.change)} is rolled back, and find "
            "out which test would have caught the problem."
        )
    step = get_fault_text(top.fault).next_step.replace("SERVICE", top.service)
    # A database's own report of its locks identifies the session to end.
    lock_reports = [each.what for each in top.evidence if each.rule == "stated_fault"]
    return f"{step} {lock_reports[0]}" if top.fault == "lock_contention" and lock_reports else step


def _second_fault(top: Hypothesis, context: CauseContext) -> str:
    """Return a sentence about another component that clearly fails by itself, or an empty string."""
    walk = context.walk
    faults = [
        state.main
        for name, state in walk.states.items()
        if name != top.service and walk.strengths[name] >= CLEAR_STRENGTH and not state.main.is_effect
    ]
    if not faults:
        return ""
    return f"There may be a second fault: {max(faults, key=lambda each: each.strength).claim}."


def _other_incidents(cause: Hypothesis | None, reading: IncidentReading) -> str:
    """Return a sentence about the incidents that were left out, unless a change or a defect explains the alerts."""
    if not reading.left_out or (cause is not None and (cause.change or cause.defect)):
        return ""
    # The services are not named, because the reader's role may not cover them.
    incident_ids = sorted({incident_id for _, incident_id in reading.telemetry.left_out})
    if len(incident_ids) > _MAX_LISTED_INCIDENTS:  # A few IDs out of many would only be in the way.
        return f"The services of {len(incident_ids)} other incidents were not examined here."
    return (
        f"Check whether this {reading.alert_noun} is related to "
        f"{join_with_and([f'incident {each}' for each in incident_ids])}, "
        "whose services were not examined here."
    )
