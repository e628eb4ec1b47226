"""Decides what became of a fix, from what its resources show and from whether its alerts have returned."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.core.fixes.lasting import LastingChange, Standing
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.store import Unit
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import format_as_one_line, join_sentences

from .marks import FollowMark

QUIET_MINUTES = 10
"""How long the alerts must stay away before other values, such as a newer release, count as the correction."""
RELAPSE_WITHIN = timedelta(hours=24)
"""For how long a returning alert is attributed to those values."""

_WORST_FIRST: tuple[Standing, ...] = ("overwritten", "live_only", "replaced", "in_code")
_MAX_EVIDENCE_LENGTH = 600
_MAY_BE_ROLLBACK = "This may have been a rollback to an earlier release."
_ASK_PERSON = "Confirm it when the code has the fix, because Incident Commander cannot see that."


class FixJudgement(NamedTuple):
    """What became of a fix. `mark` is None if further readings are unnecessary."""

    standing: Standing
    evidence: str
    mark: FollowMark | None


async def judge_fix(
    unit: Unit, incident: Incident, mark: FollowMark, changes: Sequence[LastingChange], now: datetime
) -> FixJudgement:
    """Judge a fix by the one of its changes that is furthest from the code."""
    standing = min((change.standing for change in changes), key=_WORST_FIRST.index)
    deciding = [change for change in changes if change.standing == standing]
    sentences = dict.fromkeys(change.evidence for change in deciding)
    evidence = format_as_one_line(redact_secrets(join_sentences(*sentences)), _MAX_EVIDENCE_LENGTH)
    if standing == "in_code":
        return FixJudgement(standing, evidence, mark.updated({"in_code_at": now}))
    needs_person = standing != "overwritten" and any(change.needs_person for change in deciding)
    if standing != "replaced" or needs_person:
        evidence = join_sentences(evidence, _ASK_PERSON if needs_person else "")
        return FixJudgement(
            standing, evidence, mark.updated({"replacement": "", "replaced_at": None, "in_code_at": None})
        )
    since = mark.replaced_at if mark.replaced_at and mark.replacement == evidence else now
    mark = mark.updated({"replacement": evidence, "replaced_at": since})
    if await has_relapsed(unit, incident, Window(start=since, end=min(now, since + RELAPSE_WITHIN))):
        return FixJudgement("overwritten", join_sentences(evidence, "An alert of the incident has fired again."), mark)
    if any(change.may_be_rollback for change in deciding):
        return FixJudgement("replaced", join_sentences(evidence, _MAY_BE_ROLLBACK, _ASK_PERSON), mark)
    if now - since < timedelta(minutes=QUIET_MINUTES):
        rule = f"This counts as the correction if the incident's alerts do not return within {QUIET_MINUTES} minutes."
        return FixJudgement("replaced", join_sentences(evidence, rule), mark)
    return FixJudgement(
        "in_code",
        f"{evidence} The incident's alerts have not returned since.".lstrip(),
        mark if now - since < RELAPSE_WITHIN else None,
    )


async def has_relapsed(unit: Unit, incident: Incident, window: Window) -> bool:
    """Return whether one of an incident's alerts is firing, or began in a window, in the same environment.

    Alerts are compared by name and service, because a new release changes labels such as the pod's name.
    """
    own = {(alert.name, alert.service) for alert in await unit.alerts.of_incident(incident.id) if not alert.is_declared}
    for other in await unit.incidents.real_between(window):
        if other.environment != incident.environment or other.all_names.isdisjoint(incident.all_names):
            continue
        same = (alert for alert in await unit.alerts.of_incident(other.id) if (alert.name, alert.service) in own)
        if any(alert.status == "firing" or alert.starts_at >= window.start for alert in same):
            return True
    return False
