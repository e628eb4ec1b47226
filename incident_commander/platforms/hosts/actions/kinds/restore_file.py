"""Puts back the earlier version of a configuration file, on each host that has the same change."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from incident_commander.core.base import JsonObject, ServiceName
from incident_commander.core.diagnosis.findings import Defect, DefectFix, Hypothesis
from incident_commander.core.fixes.plan import Action, HostStep, Plan, TouchedService
from incident_commander.core.fixes.restore_diffs import find_omissions
from incident_commander.core.fixes.steps import format_partial_rollout_warning
from incident_commander.core.hosts import PROBE_POLICY_FILE, FileChange
from incident_commander.core.telemetry import Observations
from incident_commander.core.texts.host_texts import (
    FILE_CHANGED_AGAIN,
    format_file_permissions,
    format_managed_file_warning,
)
from incident_commander.core.texts.unseen_changes import warn_of_unseen_file_change
from incident_commander.core.texts.wording import describe_utc_time_range, format_utc_date_time
from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.fixes.actions.kinds import RestoreFileKind
from incident_commander.fixes.actions.platform_action import MAX_ROLLBACKS, CandidatePlan, FixContext
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import DOUBTFUL, PLAUSIBLE, SHOWN, Rating
from incident_commander.fixes.catalogue import Catalogue

from ..base import HostAction, HostFix
from ..units import MAX_CHANGE_DELAY, HostFileEdit, HostUnit, list_host_units, list_service_units, list_undoable_edits


@dataclass(frozen=True, kw_only=True)
class FileFix(HostFix):
    """The restore that undoes a change of a file."""

    edit: HostFileEdit


class HostRestoreFile(HostAction[FileFix], RestoreFileKind):
    can_restart_unit = True

    def list_candidates(self, units: Sequence[HostUnit], telemetry: Observations) -> Iterator[FileFix]:
        return map(_build_fix, list_undoable_edits(units))

    def list_service_fixes(self, service: ServiceName, telemetry: Observations) -> list[FileFix]:
        from ..evidence import list_edits_before_problem

        units = self.select_allowing(list_service_units(service, telemetry))
        return [_build_fix(edit) for edit in list_edits_before_problem(units, telemetry)]

    def find_candidate(self, defect: Defect, cure: DefectFix, telemetry: Observations) -> FileFix | None:
        on_host = (edit for edit in self._list_edits(telemetry) if edit.unit.host.name == defect.host == cure.resource)
        of_file = (edit for edit in on_host if edit.change.subject == cure.setting)
        undone = _prefer_own_edit(
            defect.service, [edit for edit in of_file if edit.change.previous_version == cure.previous]
        )
        return replace(_build_fix(undone), sign=defect.what, since=defect.since, defect=defect) if undone else None

    def explain_refusal(self, defect: Defect, cure: DefectFix) -> str:
        return f"Restoring {cure.setting} was ruled out. The probe on {defect.host} cannot restore it."

    def plan_for_cause(self, cause: Hypothesis, context: FixContext) -> Iterator[Plan]:
        blamed = [edit for edit in self._list_edits(context.telemetry) if edit.reference == cause.change]
        undone = _prefer_own_edit(cause.service, blamed)
        if undone and not _list_partners(undone, context.telemetry):
            yield self.plan_fix(_build_fix(undone), context)

    def plan_for_model(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        changes = {change.reference: change for change in context.telemetry.changes}
        for fix in self.list_service_fixes(service, context.telemetry)[:MAX_ROLLBACKS]:
            if change := changes.get(fix.edit.reference):
                others = [
                    CandidatePlan(self.plan_fix(_build_fix(edit), context), changes[edit.reference])
                    for edit in self._list_rollout_edits(fix.edit, context.telemetry)
                    if edit.reference in changes
                ]
                yield CandidatePlan(self.plan_fix(fix, context), change, together_with=tuple(others))

    def plan_with_blocked(self, service: ServiceName, context: FixContext) -> Iterator[CandidatePlan]:
        """Also yield a restore of each changed file that the host's policy file keeps the probe from restoring."""
        from ..checks import build_host_action_checks
        from ..evidence import list_blocked_edits

        yield from super().plan_with_blocked(service, context)
        telemetry = context.telemetry
        changes = {change.reference: change for change in telemetry.changes}
        for edit in list_blocked_edits(list_service_units(service, telemetry), telemetry):
            if edit.reference not in changes:
                continue
            action = context.catalogue.action(self.name, service, {"path": edit.change.subject})
            action = action.updated({"hosts": (edit.unit.step,)})
            spec, is_down = context.catalogue[self.name], not edit.unit.is_running
            checks = build_host_action_checks(action, spec, telemetry, context.relieved, is_down=is_down)
            plan = Plan(
                action=action,
                addresses=context.fault,
                undo=None,
                reversible=True,
                checks=checks,
                rationale=spec.summary,
            )
            setting = self.explain_not_allowed(action) if edit.change.version else _explain_unlisted_file(edit)
            yield CandidatePlan(plan, changes[edit.reference], blocked_by=setting)

    def build_steps(self, fix: FileFix, telemetry: Observations) -> tuple[HostStep, ...]:
        return tuple(edit.step for edit in self._find_same_edits(fix.edit, telemetry))

    def list_sharers(self, step: HostStep, unit: HostUnit) -> list[TouchedService]:
        changes = (change for change in unit.file_changes if step.file and change.subject == step.file.path)
        return [unit.build_touched(name, change.subject) for change in changes for name in change.services]

    def build_defect_fix(self, fix: FileFix) -> DefectFix:
        edit = fix.edit
        return DefectFix(
            action=self.name,
            resource=edit.unit.host.name,
            setting=edit.change.subject,
            previous=edit.change.previous_version,
            current=edit.undone[-1].version,
        )

    def describe_step(self, action: Action, step: HostStep) -> str:
        if step.file is None:
            path = action.arguments.get("path")
            return f"Restore {path}" if path else f"{self.spec.verb} {action.target}"
        return f"{'Put back the newer version of' if step.file.is_undo else 'Restore'} {step.file.path}"

    def describe_details(self, action: Action, plan: Plan) -> str:
        file = action.hosts[0].file
        if file is None or file.permissions is None:
            return ""
        version = (
            f"version from before {format_utc_date_time(file.changed_at)} UTC" if file.changed_at else "earlier version"
        )
        permissions = format_file_permissions(file.permissions)
        return (
            f"The file goes back to its {version}, with the owner and mode {permissions}. "
            "The incident page shows its diff to people who are signed in."
        )

    def explain_outdated(self, action: Action, telemetry: Observations) -> str:
        latest: dict[tuple[str, str], str] = {}
        for host in telemetry.hosts:
            changes = host.report.file_changes if host.report else ()
            latest |= {(host.name, change.subject): change.version for change in changes if change.version}
        is_newer = any(
            latest.get((host, file.path), file.current) != file.current for host, file in action.restored_files
        )
        return FILE_CHANGED_AGAIN if is_newer else ""

    def list_harms(self, action: Action, fix: FileFix, telemetry: Observations) -> Iterator[str]:
        edits = self._find_same_edits(fix.edit, telemetry)
        yield from _unseen_warnings(edits)
        for host, other in _list_partners(fix.edit, telemetry):
            yield format_partial_rollout_warning(other.subject, host)
        for edit in edits:
            path, host = edit.change.subject, edit.unit.host.name
            if later := [change for change in edit.undone[1:] if not change.is_by_probe]:
                when = describe_utc_time_range(later[-1].earliest, later[-1].at)
                yield f"This also undoes the later change of {path} on {host} {when}."
            if edit.restores_secret:
                yield f"A hidden value in {path} was changed, so the restore also puts back an earlier secret."
            if manager := edit.undone[-1].manager or edit.change.manager:
                yield format_managed_file_warning(manager, path)
            if not edit.unit.reported.has_check:
                yield f"{host} has no command that checks the syntax of {path} before it is loaded."

    def rate_recovery(self, fix: FileFix, case: Case) -> Rating:
        change, down_since = fix.edit.change, fix.edit.unit.down_since
        if down_since is not None and down_since < change.earliest - MAX_CHANGE_DELAY:
            return Rating(DOUBTFUL, f"{fix.service} had stopped well before {change.subject} was changed.")
        if fix.defect is None:
            return Rating(DOUBTFUL, f"Nothing shows that {fix.service} fails because of {change.subject}.")
        return Rating(
            SHOWN, f"{fix.service} should recover once it has loaded the earlier version of {change.subject}."
        )

    def rate_feasibility(self, fix: FileFix, case: Case) -> Rating:
        path = fix.edit.change.subject
        if fix.edit.change.manager:
            return Rating(PLAUSIBLE, f"{path} can be restored, but a configuration manager may change it again.")
        return Rating(SHOWN, f"{fix.edit.unit.host.name} has the earlier version of {path}, and can undo the restore.")

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        return step.file.model_dump(include={"path", "version", "current"}) if step.file else {}

    def build_undo(self, action: Action, catalogue: Catalogue) -> Action:
        steps = (step.updated({"file": step.file and step.file.swap_versions()}) for step in reversed(action.hosts))
        return catalogue.reverse_arguments(action).updated({"hosts": tuple(steps)})

    def _list_edits(self, telemetry: Observations) -> Iterator[HostFileEdit]:
        return list_undoable_edits(self.select_allowing(list_host_units(telemetry)))

    def _list_rollout_edits(self, edit: HostFileEdit, telemetry: Observations) -> list[HostFileEdit]:
        """Return the other changes of an edit's rollout that can be undone, each once for all its hosts."""
        references = {other.reference_on(host) for host, other in _list_partners(edit, telemetry)}
        distinct: list[HostFileEdit] = []
        for other in self._list_edits(telemetry):
            is_covered = any(known.reference == other.reference or _is_same_change(other, known) for known in distinct)
            if other.reference in references and not is_covered:
                distinct.append(other)
        return distinct

    def _find_same_edits(self, edit: HostFileEdit, telemetry: Observations) -> list[HostFileEdit]:
        """Return a change, followed by the same change of the same service on each other host."""
        by_host = {other.unit.host.name: other for other in self._list_edits(telemetry) if _is_same_change(other, edit)}
        return [edit, *(other for host, other in by_host.items() if host != edit.unit.host.name)]


def _build_fix(edit: HostFileEdit) -> FileFix:
    host, change = edit.unit.host.name, edit.change
    return FileFix(
        service=edit.unit.service,
        sign=f"{change.subject} was changed on {host} {describe_utc_time_range(change.earliest, change.at)}.",
        since=change.earliest,
        arguments={"path": change.subject},
        restores=(host, change.subject, change.previous_version),
        edit=edit,
    )


def _list_partners(edit: HostFileEdit, telemetry: Observations) -> list[tuple[str, FileChange]]:
    from ...defects.rollouts import list_rollout_partners

    return list_rollout_partners(edit.unit.host.name, edit.change, telemetry)


def _explain_unlisted_file(edit: HostFileEdit) -> str:
    unit = edit.unit
    permission = "" if unit.reported.is_allowed("restore_file") else ", and restore_file to `allow`,"
    return (
        f"Add {edit.change.subject} to `files`{permission} under [service {unit.reported.name}] in {PROBE_POLICY_FILE} "
        f"on {unit.host.name}. That helps only the next time, because the probe has no earlier version of this file."
    )


def _prefer_own_edit(service: ServiceName, edits: Sequence[HostFileEdit]) -> HostFileEdit | None:
    """Choose among the services that share a changed file."""
    return max(edits, key=lambda edit: edit.unit.service == service, default=None)


def _is_same_change(one: HostFileEdit, other: HostFileEdit) -> bool:
    if one.unit.service != other.unit.service or not (one.change.diff or one.change.what == "permissions"):
        return False
    compared = {"subject", "what", "diff", "before", "now"}
    is_last_change = len(one.undone) == 1
    return is_last_change and one.change.model_dump(include=compared) == other.change.model_dump(include=compared)


def _unseen_warnings(edits: Sequence[HostFileEdit]) -> list[str]:
    hosts = group_pairs((omission, edit.unit.host.name) for edit in edits for omission in find_omissions(edit.diff))
    return [warn_of_unseen_file_change(omission, edits[0].change.subject, names) for omission, names in hosts.items()]
