"""Stores the diffs of the files that were changed on hosts, and gives them only to people who are signed in.

They are kept apart from the ledger and the snapshot, from which notifications, reports and public pages are computed.
"""

from incident_commander.core.access import Operator
from incident_commander.core.base import Digest, IncidentId, UtcDatetime, Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.fixes.plan import FileVersions, Plan
from incident_commander.core.fixes.restore_diffs import CUT_NOTE, build_restore
from incident_commander.core.hosts import FileChange, Restore
from incident_commander.core.privacy.log_access import LogAccess
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit, UnknownIncident
from incident_commander.core.store.keys import KeyFamily
from incident_commander.core.telemetry import Observations

MAX_DIFFS = 40
"""How many changes are stored for an incident. This covers two files on each host that a diagnosis reads."""


class FileDiff(Value):
    """A change of a file on a host.

    Attributes:
        plans: The digests of the plans that restore the version from before it. `change.restore` has their diff.
    """

    host: str
    change: FileChange
    plans: tuple[Digest, ...] = ()

    @property
    def reference(self) -> str:
        return self.change.reference_on(self.host)

    @property
    def file(self) -> tuple[str, str]:
        """The host and the path."""
        return self.host, self.change.subject

    @property
    def at(self) -> UtcDatetime:
        return self.change.at

    def is_blamed_by(self, found: Diagnosis | None) -> bool:
        """Return whether a diagnosis has this file as its cause."""
        cause = found.cause if found else None
        if cause is None:
            return False
        if cause.defect is not None:
            return (cause.defect.host, cause.defect.object) == self.file
        return cause.change == self.reference


class _Stored(Value):
    diffs: tuple[FileDiff, ...] = ()


_DIFFS = KeyFamily("diffs/{}", _Stored)


async def store_file_diffs(
    database: Database, incident_id: IncidentId, found: Diagnosis | None, seen: Observations
) -> None:
    """Add the changes of the files that the hosts' policy files name. The blamed and the newest ones are kept."""
    changes = ((host.name, change) for host in seen.hosts if host.report for change in host.report.file_changes)
    read = [FileDiff(host=host, change=change) for host, change in changes if change.version]
    if not read:
        return
    async with database.write() as unit:
        known = {(each.host, each.change.subject, each.change.version): each for each in await _load(unit, incident_id)}
        known |= {(each.host, each.change.subject, each.change.version): each for each in read}
        newest_first = sorted(known.values(), key=lambda diff: diff.at, reverse=True)
        ranked = sorted(newest_first, key=lambda diff: (not diff.is_blamed_by(found), not diff.change.is_restorable))
        await unit.values.put(_DIFFS.of(incident_id), _Stored(diffs=tuple(ranked[:MAX_DIFFS])))


async def read_file_diffs(
    database: Database, who: Operator, incident_id: IncidentId, draft: Plan | None = None
) -> list[FileDiff]:
    """Return the changes that an incident's current plans, or else the `draft` of an order, undo, oldest first.

    If no plan restores the file that the diagnosis blames, its changes are included, except the host probe's own.
    The result is empty unless `who` is signed in and may read the incident. A limited role gets only the changes of
    its own services.
    """
    if not who.name or not incident_id.isprintable():
        return []
    try:
        async with database.read(urgent=True) as unit:
            incident, stored = await unit.incidents.get(incident_id), await _load(unit, incident_id)
            if not stored or not who.rights.has("read", incident.established_services):
                return []
            record = IncidentRecord(incident, await unit.ledger.of_incident(incident_id))
    except UnknownIncident:
        return []
    plans = [draft] if draft else _current_plans(record)
    relevant = _relevant(stored, plans, record)
    readable = (diff for diff in relevant if _is_of_own_service(diff, plans, record, who.log_access))
    return sorted(readable, key=lambda diff: diff.at)


def _is_of_own_service(diff: FileDiff, plans: list[Plan], record: IncidentRecord, access: LogAccess) -> bool:
    """Return whether the reader's role covers a service whose fix undoes a change, or whose fault it is blamed for."""
    if access is None:
        return True
    actions = [action for plan in plans for action in plan.actions]
    services = [
        action.listed_target
        for action in actions
        for host, file in action.restored_files
        if (host, file.path) == diff.file
    ]
    if record.diagnosis and (cause := record.diagnosis.cause) and diff.is_blamed_by(record.diagnosis):
        services += record.incident.names_of(cause.service)
    return any(service.lower() in access for service in services)


def _current_plans(record: IncidentRecord) -> list[Plan]:
    return [option.plan for option in list_shown_options(record)] or list(filter(None, [record.chosen]))


def _relevant(stored: tuple[FileDiff, ...], plans: list[Plan], record: IncidentRecord) -> list[FileDiff]:
    undone = _undone_by(plans, stored)
    restored_files = {each.file for each in undone}
    blamed = (each for each in stored if each.is_blamed_by(record.diagnosis) and not each.change.is_by_probe)
    return [*undone, *(each for each in blamed if each.file not in restored_files)]


def _undone_by(plans: list[Plan], stored: tuple[FileDiff, ...]) -> list[FileDiff]:
    """Return the changes that some plans undo. The oldest one of each restore has the diff of that whole restore."""
    known = {(*diff.file, diff.change.version): diff for diff in stored}
    undone: dict[tuple[str, str, str], FileDiff] = {}
    actions = ((plan, action) for plan in plans for action in plan.actions)
    restores = ((plan, *restored) for plan, action in actions for restored in action.restored_files)
    for plan, host, file in restores:
        keys = [key for version in file.undone if (key := (host, file.path, version)) in known]
        undone = {key: known[key] for key in keys} | undone
        if keys:
            first = undone[keys[0]]
            restore = _restore_of(file, [known[key].change for key in keys])
            restore = restore.updated({"current_permissions": file.current_permissions})
            change = first.change.updated({"restore": restore})
            undone[keys[0]] = first.updated({"plans": (*first.plans, plan.digest), "change": change})
    return list(undone.values())


def _restore_of(file: FileVersions, changes: list[FileChange]) -> Restore:
    """Return the diff of a restore from its changes, of which some may no longer be stored."""
    first = changes[0]
    if first.restore and (first.previous_version, first.restore.current) == (file.version, file.current):
        return first.restore
    restore = build_restore([change.updated({"restore": None}) for change in changes])
    return restore if len(changes) == len(file.undone) else restore.updated({"diff": f"{restore.diff}\n{CUT_NOTE}"})


async def _load(unit: Unit, incident_id: IncidentId) -> tuple[FileDiff, ...]:
    return (await unit.values.get(_DIFFS.of(incident_id)) or _Stored()).diffs
