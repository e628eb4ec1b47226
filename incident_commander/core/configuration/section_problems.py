"""Says what is wrong with a section, what applies instead, and how to correct it."""

from typing import Any, Literal, NamedTuple

from ..health import HealthRow
from .saved_value import SavedValue
from .section_versions import VersionChooser

NO_NEW_ACTION = "No new action can run until you correct it."
_RESTART = "Correct it, and then restart the server."
_STILL_RUNNING = "The server still uses what it loaded earlier, but would run without it after a restart."
_FILE_RELOADS = "The corrected file applies without a restart."
_SETTING_RELOADS = 'If you correct it in .env or with "incident-commander config apply", no restart is needed.'
_CHANGE_SAVED = 'Change it on the Setup page, or with "incident-commander config apply".'


class ReportedProblem(NamedTuple):
    """A health row about the configuration.

    Attributes:
        reason: What is wrong. It is empty if the section has been repaired, and only waits for a restart.
        stops_actions: Whether no new action may run on real systems.
    """

    reason: str
    row: HealthRow
    stops_actions: bool = False


def report_section(chooser: VersionChooser) -> ReportedProblem | None:
    """Return the problem of a section that is broken, or is repaired but still off."""
    section, problem = chooser.section, chooser.version.problem
    has_snapshot = chooser.off is not None and chooser.off.last_good is not None
    effect = (has_snapshot and section.last_good_effect) or section.effect
    if problem is None:
        detail = f"It is valid again, but stays off until you restart the server. {effect}"
        row = HealthRow(name=section.name, state="degraded", detail=detail)
        return ReportedProblem("", row) if chooser.off and not chooser.reloads else None
    if problem.is_saved and section.saved:
        return report_saved_value(section.saved, problem.reason)
    state, advice = _advise(chooser, effect, uses_last_good=problem.uses_last_good, is_saved=problem.is_saved)
    row = HealthRow(name=section.name, state=state, detail=f"{problem.reason} {advice}")
    return ReportedProblem(problem.reason, row, section.guards_actions or problem.is_saved)


def report_saved_value(saved: SavedValue[Any], reason: str) -> ReportedProblem:
    """Return the problem of a saved value that can be read, but not used."""
    return ReportedProblem(reason, saved.build_row(f"The saved {saved.title} cannot be used. {reason}"))


def report_unreadable(saved: SavedValue[Any]) -> ReportedProblem:
    """Return the problem of a saved value that cannot be decrypted."""
    detail = f"{saved.unreadable} {NO_NEW_ACTION}" if saved.guards_actions else saved.unreadable
    return ReportedProblem(saved.unreadable, saved.build_row(detail), saved.guards_actions)


def _advise(
    chooser: VersionChooser, effect: str, *, uses_last_good: bool, is_saved: bool
) -> tuple[Literal["degraded", "down"], str]:
    """Return the state of a broken section, and the sentences that give the effect and the remedy."""
    section = chooser.section
    if not chooser.reloads and chooser.off:
        return "down", f"{effect} {_RESTART}"
    if not chooser.reloads:
        return "degraded", _STILL_RUNNING if section.settings else effect
    if is_saved:
        return "down", f"{NO_NEW_ACTION} {_CHANGE_SAVED}"
    remedy = _FILE_RELOADS if section.file else _SETTING_RELOADS
    if not uses_last_good:
        return "down", f"{effect} {remedy}"
    return "degraded", f"{NO_NEW_ACTION if section.guards_actions else 'The last valid version applies.'} {remedy}"
