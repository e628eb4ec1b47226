"""Lists the fixes that each host could run for its services, and those that its policy file does not allow."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import cast

from incident_commander.core.base import ServiceName
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.discovery.host_programs import has_role
from incident_commander.core.entries import NotSaved
from incident_commander.core.fixes.action_names import HOST_ACTIONS
from incident_commander.core.fixes.live_actions import add_live_action, explain_missing_live
from incident_commander.core.fixes.plan import ActionName, HostStep
from incident_commander.core.hosts import PROBE_POLICY_FILE, HostReport, HostService, HostState
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Gap, Topology
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_clause_as_sentence, format_count
from incident_commander.core.utilities.grouping import group_by
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.allowed.targets import FixableSystems, FixBlocker, FixSurvey, FixTarget, FixUse

from .actions.base import describe_allow_setting
from .client.client import ListedHost
from .client.hosts_file import HostsFile
from .client.ssm_documents import PROBE_PATH
from .drill import REHEARSED_ACTION
from .places import MACHINE, build_host_place, build_live_name, list_ec2_systems
from .probe.policy import HOST_SECTION_ACTIONS
from .probe.suggesting.consent import FIX_DESCRIPTIONS
from .telemetry.source import MAX_NAMED_HOSTS, HostsSource

_SERVICE_ACTIONS = tuple(name for name in HOST_ACTIONS if name not in HOST_SECTION_ACTIONS)
_RUNBOOK_ACTIONS = tuple(name for name in _SERVICE_ACTIONS if get_named_kind(name).has_own_terms)
_WRITTEN_ACTIONS = tuple(name for name in _SERVICE_ACTIONS if get_named_kind(name).spec.is_written)
_MACHINE_KEYS = {"stop_process": "`users`", "move_file": "`folders` and `move_to`", "truncate_file": "`folders`"}
"""The keys of `[host]` that say what each action may touch."""
_REFUSED = "Host refuses"
_LATER_INSTANCES = (
    "This level also applies to instances that get the tag later in this account and region, if their own policy file "
    "allows the fix."
)


@dataclass(frozen=True, slots=True)
class _Subject:
    """A service on one host, or the host itself. `allows` says for each action whether the host would run it.

    Attributes:
        has_section: Whether the host's policy file has a section for it. For the host itself, one that allows a fix.
    """

    host: ListedHost
    name: str
    service: ServiceName
    allows: dict[ActionName, bool]
    has_section: bool

    @property
    def step(self) -> HostStep:
        return HostStep(host=self.host.name, unit=self.host.name if self.name == MACHINE else self.name)


class FixableHosts(FixableSystems):
    """The hosts of a hosts file."""

    section = "hosts"

    def __init__(self, file: HostsFile) -> None:
        self._file = file

    async def survey(self, environment: Environment, topology: Topology, *, anew: bool) -> FixSurvey:
        if environment.hosts is None:
            return FixSurvey()
        gaps: list[Gap] = []
        hosts = await cast(HostsSource, environment.hosts).survey(topology, gaps, anew=anew)
        unread = dict.fromkeys(list_ec2_systems(self._file) or [""], _describe_gap(gaps[0])) if gaps else {}
        subjects: list[_Subject] = []
        for host, state, gap in hosts:
            if state.report is not None:
                subjects += _list_subjects(host, state, state.report)
            if gap or state.report is None:
                waiting = f"The host {host.name} has not been asked for its services yet."
                unread[build_host_place(host, MACHINE).system] = _describe_gap(gap) if gap else waiting
        rows = group_by(subjects, lambda subject: build_host_place(subject.host, subject.name))
        return FixSurvey(tuple(map(self._build_target, rows.values())), unread)

    def explain_not_live(self, target: FixTarget, action: ActionName) -> str:
        file = self._file
        return explain_missing_live(action, target.live_names, file.live, file.live_only_for, "IC_HOSTS_FILE")

    def make_live(self, document: SectionDocument, fixes: Sequence[tuple[FixTarget, ActionName]]) -> None:
        if not document.get("hosts") and not document.get("ec2"):
            raise NotSaved("Nothing was saved, because no host is connected any more.")
        for target, action in fixes:
            add_live_action(document, action, target.live_names)

    def _build_target(self, subjects: Sequence[_Subject]) -> FixTarget:
        first = subjects[0]
        place = build_host_place(first.host, first.name)
        where, note = first.host.name, ""
        if first.host.account:
            where = f"{format_count(len(subjects), 'EC2 instance')} in {first.host.account} {first.host.region}"
            note = _LATER_INSTANCES
        if first.name == MACHINE:
            group, where = "Hosts", f"all processes and files of {where}"
        else:
            group, where = (
                "Services on hosts",
                f"on {where}" if first.name == first.service else f"{first.name} on {where}",
            )
        actions = dict.fromkeys(action for subject in subjects for action in subject.allows)
        uses = {
            action: FixUse(
                tuple(_list_blockers(action, subjects)),
                hosts=(first.step,),
                needs_defect=action != REHEARSED_ACTION,
                lacks_consent=_lacks_consent(action, subjects),
            )
            for action in actions
        }
        live_names = tuple(dict.fromkeys(build_live_name(subject.host, subject.name) for subject in subjects))
        return FixTarget(
            group, first.service, where, place, uses, live_names, is_machine=first.name == MACHINE, note=note
        )


def _list_subjects(host: ListedHost, state: HostState, report: HostReport) -> Iterator[_Subject]:
    for unit in report.services:
        if _is_worth_listing(unit, state, report):
            allows = {action: unit.is_allowed(action) for action in _SERVICE_ACTIONS if action not in _RUNBOOK_ACTIONS}
            # A written fix appears only once root has agreed to it, so that nothing here suggests turning it on.
            allows = {
                action: allowed for action, allowed in allows.items() if allowed or action not in _WRITTEN_ACTIONS
            }
            runbook = dict.fromkeys(_RUNBOOK_ACTIONS, True) if unit.runbooks else {}
            service = state.service_named(unit.name) or ServiceName(unit.name)
            yield _Subject(host, unit.name, service, allows | runbook, unit.is_listed)
    if report.host_policy is not None:
        allowed = report.host_policy.allow
        allows = {action: action in allowed for action in HOST_SECTION_ACTIONS}
        yield _Subject(host, MACHINE, state.component, allows, bool(allowed))


def _is_worth_listing(unit: HostService, state: HostState, report: HostReport) -> bool:
    """Return whether the host's file has the service, or whether it serves requests and is no part of the system."""
    if unit.is_listed or unit.runbooks:
        return True
    is_listening = any(listener.service == unit.name for listener in report.listeners)
    return is_listening and state.service_named(unit.name) is not None and not has_role(unit.name, "system")


def _lacks_consent(action: ActionName, subjects: Sequence[_Subject]) -> bool:
    """The instances of a service may differ, so one that would run the fix is enough."""
    return not any(subject.allows.get(action) for subject in subjects)


def _list_blockers(action: ActionName, subjects: Sequence[_Subject]) -> Iterator[FixBlocker]:
    """Name what a fix lacks."""
    if _lacks_consent(action, subjects):
        yield FixBlocker(label=_REFUSED, sentence=_explain_refusal(action, subjects))
    if not any(subject.host.can_act for subject in subjects):
        if subjects[0].host.account:
            remedy = (
                "Connect the account again with an acting role, or set `act = true` under [[ec2]] in IC_HOSTS_FILE."
            )
        else:
            remedy = (
                "Replace the keys under Setup and connect the host again, "
                "or set `act_key` under [ssh] in IC_HOSTS_FILE."
            )
        yield FixBlocker(label="No key", sentence=f"The server has no key with which to change this host. {remedy}")


def _explain_refusal(action: ActionName, subjects: Sequence[_Subject]) -> str:
    hosts = format_shortened_list([subject.host.name for subject in subjects], MAX_NAMED_HOSTS)
    remedy = _describe_edit(action, subjects, hosts)
    if action in FIX_DESCRIPTIONS and not subjects[0].has_section:
        otherwise = f"If it does not offer this fix, {remedy[0].lower()}{remedy[1:]}"
        remedy = f"Run `sudo {PROBE_PATH} suggest` on {hosts}, and then select Check again. {otherwise}"
    return f"Only root on the host can allow this fix. {remedy}"


def _describe_edit(action: ActionName, subjects: Sequence[_Subject], hosts: str) -> str:
    first, file = subjects[0], f"{PROBE_POLICY_FILE} on {hosts}"
    if first.name == MACHINE:
        return f"Add {action} to `allow`, and set {_MACHINE_KEYS[action]}, under [host] in {file}."
    if not first.has_section:
        return f"Add a section `[service {first.name}]` with `allow = {action}` to {file}."
    return describe_allow_setting(action, [subject.step for subject in subjects[:MAX_NAMED_HOSTS]])


def _describe_gap(gap: Gap) -> str:
    return f"{format_clause_as_sentence(gap.reason)} {format_clause_as_sentence(gap.remedy)}"
