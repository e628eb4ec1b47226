"""Merges the overrides of an import with those of earlier imports, within the limit on overrides."""

from collections import Counter
from collections.abc import Collection, Sequence
from datetime import datetime
from typing import NamedTuple

from incident_commander.core.oncall.override import Override
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.duty.stored_overrides import MAX_OVERRIDES, count_free_override_slots

from ..model import ImportFinding
from .merging import ORIGIN
from .plan import ImportPlan
from .schedules import is_imported


class OverridePlan(NamedTuple):
    """All imported overrides after an import, and what to report about them.

    Attributes:
        removed_here: The overrides that the old tool still has, and that stay removed.
    """

    overrides: tuple[Override, ...]
    findings: list[ImportFinding]
    removed_here: tuple[Override, ...]


def plan_overrides(
    tool: str, plan: ImportPlan, stored: Sequence[Override], last_ids: Collection[str], now: datetime
) -> OverridePlan:
    """Replace the overrides from the same tool. If there are too many, those that begin first are imported.

    Args:
        last_ids: The overrides of the last import. Those that have been removed since then are not added again.
    """
    earlier = [each for each in stored if is_imported(each) and each.ends_at > now]
    kept = _list_kept(tool, plan, earlier)
    added_here = [each for each in stored if not is_imported(each)]
    room = count_free_override_slots([*kept, *added_here], now)

    removed_ids = _removed_here(plan, earlier, last_ids)
    wanted = [each for each in plan.overrides if each.id not in removed_ids and each not in kept]
    left_out = sorted(wanted, key=lambda each: each.starts_at)[room:]
    left_out_ids = {each.id for each in left_out}
    return OverridePlan(
        overrides=(*kept, *(each for each in wanted if each.id not in left_out_ids)),
        findings=_findings(left_out),
        removed_here=tuple(each for each in plan.overrides if each.id in removed_ids),
    )


def _list_kept(tool: str, plan: ImportPlan, earlier: Sequence[Override]) -> list[Override]:
    """Return the imported overrides of the schedules that do not belong to this import, or were not read."""
    schedules = plan.routes.get("schedules", {})
    others = {name for name, each in schedules.items() if not each.get(ORIGIN, "").startswith(f"{tool} ")}
    others -= set(plan.schedules.values())
    return [each for each in earlier if each.schedule in others | plan.partly_read]


def _removed_here(plan: ImportPlan, earlier: Sequence[Override], last_ids: Collection[str]) -> set[str]:
    """Return the IDs of the overrides that were removed here, or whose schedule or person was."""
    schedules, people = plan.routes.get("schedules", {}), plan.routes["people"]
    removed = set(last_ids) - {each.id for each in earlier}
    return removed | {each.id for each in plan.overrides if each.schedule not in schedules or each.person not in people}


def _findings(left_out: Sequence[Override]) -> list[ImportFinding]:
    return [
        ImportFinding(
            kind="schedule",
            subject=schedule,
            problem=f"The import left out {format_count(number, 'override')}, because the limit is {MAX_OVERRIDES:,}.",
            advice="The earliest overrides were imported. Import again when some of them have ended.",
        )
        for schedule, number in Counter(each.schedule for each in left_out).items()
    ]
