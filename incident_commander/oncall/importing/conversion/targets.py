"""Adds the teams and schedules that escalations page, and translates a step's targets to names in the routes."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from incident_commander.core.oncall.override import Override
from incident_commander.oncall.routes.documents import PLACEHOLDER, Document, build_routes_document
from incident_commander.oncall.schedules.model import Schedule as OurSchedule

from ..model import ImportedSchedule, ImportedTarget, ImportedTeam, Organisation
from .merging import CALENDARS, ORIGIN, Merge, convert_to_valid_name
from .schedules import FILL_TURNS, convert_schedule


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
            if schedule.unread == "everything":
                self._keep_schedule(schedule)
            else:
                self._add_schedule(schedule, now)
        for team in organisation.teams:
            self._add_team(team)

    def names(self, target: ImportedTarget) -> list[str]:
        """Return a target's names in the routes. There are none if it was deleted or has nobody in it."""
        if target.kind in ("person", "team"):
            name = (self._people if target.kind == "person" else self._teams).get(target.id)
            return [name] if name else []
        if (name := self.schedules.get(target.id)) is None:
            return self._everybody_in(target.id)
        return [name if target.kind == "schedule" else self._backup_of(name, target.id)]

    def list_step_names(self, targets: Sequence[ImportedTarget]) -> list[str]:
        """Return the names of all targets of a step, each of them once."""
        return list(dict.fromkeys(name for target in targets for name in self.names(target)))

    def add_step_team(self, names: list[str], step_id: str, title: str) -> str:
        """Add a team for the names of a step, unless the step already has one, and return the team's name."""
        if step_id not in self._step_teams:
            self._step_teams[step_id] = self._set_team(self._merge.origin("step", step_id), title, names)
        return self._step_teams[step_id]

    def _add_team(self, team: ImportedTeam) -> None:
        members = list(dict.fromkeys(self._people[each] for each in team.members if each in self._people))
        if members:
            self._teams[team.id] = self._set_team(self._merge.origin("team", team.id), team.name, members)
            return
        problem = "The team was not imported, because it has no member who can be paged."
        advice = "If you need it, add it on the People tab of the On call page."
        self._merge.report("team", team.name, problem, advice, affects_paging=False)

    def _set_team(self, origin: str, wanted: str, members: list[str]) -> str:
        name = self._merge.name_for("teams", origin, wanted, "Team")
        self._merge.put("teams", name, {"members": members, ORIGIN: origin})
        return name

    def _keep_schedule(self, schedule: ImportedSchedule) -> None:
        origin = self._merge.origin("schedule", schedule.id)
        if name := self._merge.earlier_name("schedules", origin):
            self.schedules[schedule.id] = name
            self._merge.claim(name, origin)
            self._merge.versions.carry_over(origin)

    def _add_schedule(self, schedule: ImportedSchedule, now: datetime) -> None:
        merge, origin = self._merge, self._merge.origin("schedule", schedule.id)
        name = merge.name_for("schedules", origin, schedule.name, "Schedule")
        converted = convert_schedule(schedule, name, self._people, now)
        before, after = merge.section("schedules").get(name), converted.document
        if before is None and after is None:
            merge.findings += converted.findings
            return
        self.schedules[schedule.id] = name
        if after is None or (name in self._backups and not after.get("layers")):
            merge.claim(name, origin)
            merge.versions.carry_over(origin)
            merge.findings += converted.findings
            problem = f"The schedule {name} stays as it is here, because it is no longer a rotation in {merge.tool}."
            self._merge.report("schedule", schedule.name, problem, "Check its shifts on the On call page.")
            return
        after = build_routes_document(OurSchedule.model_validate(after | {ORIGIN: origin}))
        after |= self._saved_calendars(schedule, before or {}, after)
        applies = merge.put("schedules", name, after, self._source(schedule))
        merge.findings += (each for each in converted.findings if applies or each.advice != FILL_TURNS)
        if applies and before is None and name != convert_to_valid_name(schedule.name):
            problem = f"The schedule is called {name} here, because its name is already in use or is not valid."
            self._merge.report(
                "schedule",
                schedule.name,
                problem,
                "If you now have it twice, remove the older one.",
                affects_paging=False,
            )
        self.overrides += converted.overrides

    def _source(self, schedule: ImportedSchedule) -> object:
        """Return what a schedule's layers are made from. The layers themselves change as rotations begin and end."""
        people = {each for rotation in schedule.rotations for turn in rotation.turns for each in turn}
        as_layers = tuple(
            each for each in schedule.overrides if len(each.people) > 1 or not people & self._people.keys()
        )
        fields = schedule.updated({"overrides": as_layers}).model_dump(
            mode="json", exclude={"name", "final_shifts", "unread"}
        )
        return [fields, sorted(people - self._people.keys())]

    def _saved_calendars(self, schedule: ImportedSchedule, before: Document, after: Document) -> Document:
        """Return the calendar addresses to keep. A saved URL is hidden and cannot be compared."""
        saved = {key: before[key] for key in CALENDARS if key in after and before.get(key, "").startswith(PLACEHOLDER)}
        if saved:
            problem = "The schedule keeps the calendar address that is saved here."
            advice = "If the address has changed, edit the schedule on the On call page."
            self._merge.report("schedule", schedule.name, problem, advice, affects_paging=False)
        return saved

    def _backup_of(self, name: str, old_id: str) -> str:
        merge, origin = self._merge, self._merge.origin("backup", old_id)
        schedule = merge.section("schedules").get(name) or merge.withheld[name][1]
        if not schedule.get("layers"):
            problem = (
                "A calendar schedule cannot page the next person on call, so the step pages the current one instead."
            )
            self._merge.report(
                "schedule",
                self._old_schedules[old_id].name,
                problem,
                "Add a backup to the routes that use this schedule.",
            )
            return name
        earlier = merge.earlier_name("schedules", origin)
        if origin not in merge.produced and (earlier or name not in self._backups):
            self._backups[name] = earlier or merge.new_name(f"{name} backup", "Backup")
            merge.put("schedules", self._backups[name], {"backup_of": name, ORIGIN: origin})
        return str(self._backups[name])

    def _everybody_in(self, old_id: str) -> list[str]:
        """Return the people of a schedule that could not be converted, so that the one on call is among them."""
        if (schedule := self._old_schedules.get(old_id)) is None:
            return []
        ids = [person for rotation in schedule.rotations for turn in rotation.turns for person in turn]
        ids += (each.person for each in schedule.final_shifts or ())
        if names := list(dict.fromkeys(self._people[each] for each in ids if each in self._people)):
            problem = "The schedule could not be imported, so its routes page all of its people together."
            self._merge.report(
                "schedule",
                schedule.name,
                problem,
                "Add the schedule on the On call page, and choose it in those routes.",
            )
        return names
