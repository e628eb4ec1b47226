"""Describes which firing alerts a silence would cover."""

from collections.abc import Collection, Mapping

from pydantic import ValidationError

from incident_commander.core.store import Database
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.oncall.silenced import count_covered_alerts
from incident_commander.oncall.silences import SilencedAlerts

MAX_LISTED_ALERTS = 6


async def preview_silence(
    database: Database, typed: Mapping[str, str], within: Collection[str] | None
) -> tuple[str, list[str]]:
    """Return a summary, and a line for each kind of firing alert that the values of the silence form cover.

    Args:
        within: The services whose alerts the viewer may see, or None for all.
    """
    if not any(map(str.strip, typed.values())):
        return "Fill in at least one field to see which alerts this silence covers.", []
    try:
        asked = SilencedAlerts.model_validate(typed)
    except ValidationError as error:
        return format_as_sentence(error.errors()[0]["msg"].removeprefix("Value error, ")), []
    async with database.read() as unit:
        counts = await count_covered_alerts(unit, asked.draft())
    found = [(key, count) for key, count in counts.most_common() if within is None or key[1].lower() in within]
    if not found:
        return " ".join(("This silence covers none of the alerts that are firing now.", *asked.mistakes())), []
    lines = [
        f"{name}{service and f' on {service}'}{environment and f' in {environment}'}"
        + (f" ({count:,})" if count > 1 else "")
        for (name, service, environment), count in found[:MAX_LISTED_ALERTS]
    ]
    if rest := sum(count for _, count in found[MAX_LISTED_ALERTS:]):
        lines.append(f"and {rest:,} more")
    return f"This silence covers {text.format_count(sum(count for _, count in found), 'firing alert')}:", lines
