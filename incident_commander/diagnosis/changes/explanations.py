"""Writes the sentences that explain when a change took effect, and why its timing rules it out."""

from incident_commander.core.telemetry import convert_epoch_to_utc

from ..observations import Observation
from .in_effect import ChangeInEffect
from .problem import PROMPT_SECONDS, SLACK_SECONDS, AssessedProblem

TOO_LITTLE_EVIDENCE = "There is too little evidence that it is the cause."


def describe_taking_effect(applied: ChangeInEffect) -> str:
    """Say where, when and how a change took effect."""
    time = _clock_time(applied.at)
    if applied.activated_by is None:
        return f"It has been active in {applied.service} since {time}."
    if applied.activated_by.kind == "flag":
        return f"The flag {applied.activated_by.reference} enabled it for {applied.service} at {time}."
    if applied.is_certain:
        return f"It was deployed to {applied.service} at {time}."
    return f"It may have been deployed to {applied.service} at {time}."


def explain_late_change(applied: ChangeInEffect, onset: float, symptoms: tuple[Observation, ...]) -> str:
    """Explain that a change was made after the problem began, and describe the first symptom."""
    delay = f"{(applied.at - onset) / 60:.0f} min after the problem began at {_clock_time(onset)}"
    if applied.activated_by is None:
        sentence = f"It was made {delay}."
    else:
        sentence = f"It took effect at {_clock_time(applied.at)}, {delay}."
    early_symptoms = [symptom for symptom in symptoms if symptom.since <= onset + SLACK_SECONDS]
    if not early_symptoms:
        return sentence
    first_symptom = min(early_symptoms, key=lambda symptom: symptom.since)
    return f"{sentence} {first_symptom.sentence}"


def explain_unblamed_unseen_change(applied: ChangeInEffect, problem: AssessedProblem) -> str:
    """Explain why a change with unknown content is not blamed. Only its service or its timing can rule it out."""
    if applied.service != problem.service:
        return f"It took effect in {applied.service}, but the problem starts in {problem.service}."
    delay = problem.onset - applied.at
    if delay > PROMPT_SECONDS:
        return f"The problem did not begin until {delay / 60:.0f} min later."
    return TOO_LITTLE_EVIDENCE


def _clock_time(at: float) -> str:
    return f"{convert_epoch_to_utc(at):%H:%M} UTC"
