"""Adds the teams and schedules that escalations page, and translates a step's targets to names in the routes."""

import hashlib
from collections.abc import Mapping, Sequence
from datetime import datetime

from ....domain.override import Override
from ....domain.texts.messages import some_of
from ....paging.routes.documents import PLACEHOLDER, Document, plain
from ....paging.schedules.model import Schedule as OurSchedule
from ..model import Finding, Organisation, Schedule, Target, Team
from .merging import MAX_NAMED, ORIGIN, Merge, readable
from .schedules import convert_schedule

_MAX_IN_TEAM_NAME = 2
"""How many members the name of a step's team lists."""
_CALENDARS = ("ical", "ical_overrides")


class Targets:
    """The people, teams and schedules of an import. Creating it adds the teams and schedules to the routes.

    Attributes:
        schedules: The name of each schedule that could be converted, by its ID in the old tool.
    """

    def __init__(self, merge: Merge, organisation: Organisation, people: Mapping[str, str], now: datetime) -> None:
        self._merge = merge
        self._people = people
        self._old_schedules = {each.id: each for each in organisation.schedules}
        self._backups = {
            each["backup_of"]: name for name, each in merge.section("schedules").items() if "backup_of" in each
        }
        self._teams: dict[str, str] = {}
        self._step_teams: dict[str, str] = {}
        self.schedules: dict[str, str] = {}
        self.overrides: list[Override] = []
        for schedule in self._old_schedules.values():  # first, so that they keep a name that a team shares
            self._add_schedule(schedule, now)
        for team in organisation.teams:
            self._add_team(team)

    def names(self, target: Target) -> list[str]:
        """Return the names that stand for a target. There are none if it was deleted or has nobody in it."""
        if target.kind in ("person", "team"):
            name = (self._people if target.kind == "person" else self._teams).get(target.id)
            return [name] if name else []
        if (name := self.schedules.get(target.id)) is None:
            return self._everybody_in(target.id)
        return [name if target.kind == "schedule" else self._backup_of(name, target.id)]

    def one_name(self, targets: Sequence[Target]) -> str:
        """Return one name for the targets of a step. Several targets become a team."""
        names = list(dict.fromkeys(name for each in targets for name in self.names(each)))
        if len(names) == 1:
            return names[0]
        identity = repr(sorted((each.kind, each.id) for each in targets))
        origin = self._merge.origin("step", hashlib.sha256(identity.encode()).hexdigest()[:16])
        if origin not in self._step_teams:
            wanted = " and ".join(names) if len(names) <= _MAX_IN_TEAM_NAME else some_of(names, 1)
            self._step_teams[origin] = self._set_team(origin, wanted, names)
        return self._step_teams[origin]

    def remove_unused_step_teams(self) -> None:
        """Remove the teams that an earlier import created for steps that no longer exist."""
        teams, prefix = self._merge.section("teams"), self._merge.origin("step", "")
        entries = (*self._merge.document["routes"], *teams.values())
        used = {name for each in entries for key in ("notify", "then", "members") for name in each.get(key, ())}
        for name in [name for name, each in teams.items() if each.get(ORIGIN, "").startswith(prefix)]:
            if name not in used:
                del teams[name]
                self._merge.overwrites.append(f"The team {name} would be removed, because no route uses it any more.")

    def _add_team(self, team: Team) -> None:
        members = list(dict.fromkeys(self._people[each] for each in team.members if each in self._people))
        if members:
            self._teams[team.id] = self._set_team(self._merge.origin("team", team.id), team.name, members)
            return
        problem = "The team was not imported, because it has no member who can be paged."
        advice = "If you need it, add it on the People tab of the On call page."
        self._merge.findings.append(
            Finding(kind="team", subject=team.name, problem=problem, advice=advice, affects_paging=False)
        )

    def _set_team(self, origin: str, wanted: str, members: list[str]) -> str:
        teams = self._merge.section("teams")
        name = self._merge.earlier_name("teams", origin) or self._merge.new_name(wanted, "Team", "team")
        if name in teams and set(before := teams[name]["members"]) != set(members):
            self._merge.overwrites.append(
                f"The members of the team {name} would be {some_of(members, MAX_NAMED)} "
                f"instead of {some_of(before, MAX_NAMED)}."
            )
        teams[name] = {"members": members, ORIGIN: origin}
        return name

    def _add_schedule(self, schedule: Schedule, now: datetime) -> None:
        merge, origin = self._merge, self._merge.origin("schedule", schedule.id)
        name = merge.earlier_name("schedules", origin) or merge.new_name(schedule.name, "Schedule", "schedule")
        converted = convert_schedule(schedule, name, self._people, now)
        merge.findings += converted.findings
        before, after = merge.section("schedules").get(name), converted.document
        if before is None and after is None:
            return
        self.schedules[schedule.id] = name
        if after is None or (name in self._backups and not after.get("layers")):
            problem = f"The schedule {name} stays as it is here, because it is no longer a rotation in {merge.tool}."
            self._report(schedule, problem, "Check its shifts on the On call page.")
            return
        after = plain(OurSchedule.model_validate(after | {ORIGIN: origin}))
        if before is not None:
            after = self._updated(schedule, name, before, after)
        elif name != readable(schedule.name):
            problem = f"The schedule is called {name} here, because its name is already in use or is not valid."
            self._report(schedule, problem, "If you now have it twice, remove the older one.", affects_paging=False)
        merge.section("schedules")[name] = after
        self.overrides += converted.overrides

    def _updated(self, schedule: Schedule, name: str, before: Document, after: Document) -> Document:
        """Return the new version of a schedule. A saved URL is hidden and cannot be compared, so it is kept."""
        saved = {key: before[key] for key in _CALENDARS if key in after and before.get(key, "").startswith(PLACEHOLDER)}
        if saved:
            problem = "The schedule keeps the calendar address that is saved here."
            advice = "If the address has changed, edit the schedule on the On call page."
            self._report(schedule, problem, advice, affects_paging=False)
        if after | saved != before:
            self._merge.overwrites.append(
                f"The schedule {name} would be replaced by its version in {self._merge.tool}."
            )
        return after | saved

    def _backup_of(self, name: str, old_id: str) -> str:
        schedules = self._merge.section("schedules")
        if not schedules[name].get("layers"):
            problem = "The next person in a calendar cannot be paged, so such a step pages the person on call instead."
            self._report(self._old_schedules[old_id], problem, "Add a backup to the routes that use this schedule.")
            return name
        if name not in self._backups:
            self._backups[name] = self._merge.new_name(f"{name} backup", "Backup")
            schedules[self._backups[name]] = {"backup_of": name}
        return str(self._backups[name])

    def _everybody_in(self, old_id: str) -> list[str]:
        """Return the people of a schedule that could not be converted, so that the one on call is among them."""
        if (schedule := self._old_schedules.get(old_id)) is None:
            return []
        ids = [person for rotation in schedule.rotations for turn in rotation.turns for person in turn]
        ids += (each.person for each in schedule.final_shifts or ())
        if names := list(dict.fromkeys(self._people[each] for each in ids if each in self._people)):
            problem = "The schedule could not be imported, so its routes page all of its people together."
            self._report(schedule, problem, "Add the schedule on the On call page, and choose it in those routes.")
        return names

    def _report(self, schedule: Schedule, problem: str, advice: str, *, affects_paging: bool = True) -> None:
        self._merge.findings.append(
            Finding(
                kind="schedule", subject=schedule.name, problem=problem, advice=advice, affects_paging=affects_paging
            )
        )
