"""Completes what a check found with the change that caused it, the fix, the command and the actions that cure it."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from string import Formatter

from ...domain.account import Edit, Resource
from ...domain.api_calls import edits_text
from ...domain.base import ServiceName
from ...domain.findings import Cure
from ...domain.telemetry import Change, from_epoch
from ...domain.texts.secret_patterns import HIDDEN
from ...domain.texts.wording import full_stop
from ..clues import Clue
from ..cluster.finding import CERTAIN, POSSIBLE, PROBABLE, PROVEN, Finding
from .signatures import Signature, signatures
from .view import DETAIL, Account

RECENT_SECONDS = 600.0
"""How long before a problem a change is blamed if only its timing connects the two."""
_RELEASE_SECONDS = 900.0
"""The same for a release, which takes some minutes to replace all instances."""
_BURDENS = re.compile(r"(?i)batch|delay|window|^HealthyThreshold")
"""Matches the settings that leave less room when they are raised."""


@dataclass(frozen=True, slots=True)
class Blamed:
    """The change that caused a defect. `edit` is the setting that matters, if one does."""

    change: Change
    resource: Resource
    edit: Edit | None = None

    @property
    def when(self) -> str:
        """The time as a phrase, such as `at 12:03 UTC`."""
        is_exact = self.change.kind == "deploy" or (self.change.call and self.change.call.name)
        return f"{'at' if is_exact else 'after'} {self.change.at:%H:%M} UTC"

    @property
    def who(self) -> str:
        """The author, or `someone` until CloudTrail reports one."""
        return self.change.author if self.change.call and self.change.call.name and self.change.author else "someone"

    @property
    def clause(self) -> str:
        """What happened, such as `ana changed Timeout from 10 to 3 in the Lambda function cart at 12:03 UTC`."""
        call, where = self.change.call, f"the {self.resource.label} {self.when}"
        if self.edit and self.edit.after == "":
            return f"{self.who} removed {self.edit.setting} from {where}"
        if self.edit:
            return f"{self.who} changed {self.edit.text} in {where}"
        if self.change.kind == "deploy":
            known = (
                [each for each in call.edits if each.before is not None and each.setting != "CodeSha256"]
                if call
                else []
            )
            return f"{self.who} deployed {where}" + (f", which changed {edits_text(known)}" if known else "")
        return f"{self.who} called {call.name} on {where}" if call and call.name else f"{self.who} changed {where}"


def blamed_for(signature: Signature, resources: Sequence[Resource], since: float, account: Account) -> Blamed | None:
    """Return the change to some resources that explains a defect: a setting, else a call, else a release."""
    changes = account.changes_to(resources, since)
    for change, resource in changes if signature.settings else ():
        is_recent = since - change.at.timestamp() <= RECENT_SECONDS
        for edit in change.call.edits if change.call else ():
            if signature.settings and signature.settings.search(edit.setting) and edit.before != edit.after:
                growth = growth_of(edit)
                if is_recent if growth is None else (growth > 0) == signature.raised:
                    return Blamed(change, resource, edit)
    for change, resource in changes:
        if change.call and signature.calls and signature.calls.search(change.call.name):
            return Blamed(change, resource)
    return release_of(resources, since, account) if signature.release else None


def release_of(resources: Sequence[Resource], since: float, account: Account) -> Blamed | None:
    """Return the release of some resources that was made shortly before a time."""
    found = (Blamed(*each) for each in account.changes_to(resources, since) if each[0].kind == "deploy")
    return next((each for each in found if since - each.change.at.timestamp() <= _RELEASE_SECONDS), None)


def growth_of(edit: Edit) -> float | None:
    """Return how much more room a number leaves, or None if it is no number or its earlier value is unknown."""
    try:
        return (float(edit.after or "") - float(edit.before or "")) * (-1 if _BURDENS.search(edit.setting) else 1)
    except ValueError:
        return None


def finding_of(
    signature: Signature,
    resource: Resource,
    service: ServiceName,
    account: Account,
    *,
    since: float,
    signs: Sequence[Clue] = (),
    blamed: Blamed | None = None,
    certainty: float = PROVEN,
    values: Mapping[str, str] | None = None,
    reason: str = "",
) -> Finding:
    """Return the finding for a defect of a resource.

    Args:
        signs: The observations that show its impact.
        values: The placeholders of the signature's texts, beyond the resource's own settings and status.
        reason: A clause that says why, in place of the description of the change.
    """
    names = _Values(resource, account, {"service": service, **(values or {})})
    quotes = [each.what for each in signs if each.signal == "logs" and not blamed and not reason]
    reason = reason or (blamed.clause if blamed else next(iter(quotes), ""))
    what = names.text(signature.what)
    what = full_stop(f"{what}{'; ' if ':' in signature.what else ': '}{reason}" if reason else what)
    fix, command, cures = names.text(signature.fix), names.command(signature.command), list[Cure]()
    command = command or names.command(signatures().inspectors.get(resource.kind, ""))
    is_symptom = signature.is_symptom and (blamed is None or (blamed.change.kind == "deploy" and not blamed.edit))
    if signature.needs == "change":  # timing is its main evidence
        is_symptom, certainty = True, min(certainty, CERTAIN)
    elif is_symptom and not blamed:
        certainty = min(certainty, POSSIBLE if signature.is_vague else PROBABLE)
    if undo := _undoing(blamed, since, account) or _switching(signature, resource, account, certainty):
        cure, undoing, command = undo[0], undo[1], undo[2] or command
        fix = f"{undoing} Alternatively, {fix[0].lower()}{fix[1:]}" if fix and not signature.switch else undoing
        cures.append(cure)
    release = blamed and (blamed if blamed.change.kind == "deploy" else release_of([blamed.resource], since, account))
    rollout = release.change.reference if release and cures and cures[0].action == "rollback" else ""
    fault = "bad_deploy" if rollout and signature.fault == "service_down" else signature.fault
    owners = (*account.state.using(resource), *account.state.referring(resource, "part"))
    owner = next((each for each in owners if each.service == service and each.kind != "scalable_target"), resource)
    scaled = ".".join(filter(None, ((values or {}).get("part"), (values or {}).get("setting"))))
    others = [
        Cure(action=name, resource=owner.id, setting=scaled if resource.kind == "table" else "")
        for name in signature.cures
        if name != "restore_setting"
    ]
    is_last = "restore_setting" in signature.cures and all(each.action != "rollback" for each in cures)
    if blamed and (made := blamed.clause) != reason:
        signs = (*signs, Clue("changes", full_stop(made), DETAIL, blamed.change.at.timestamp()))
    return Finding(
        None, fault, what, fix, command, from_epoch(since), certainty, name=service, is_symptom=is_symptom,
        victims=() if resource.service else tuple(account.state.users(resource)),
        resource=blamed.resource if blamed else resource, change=blamed.change if blamed else None,
        rollout=rollout, cures=(*others, *cures) if is_last else (*cures, *others), signs=tuple(signs),
    )  # fmt: skip


def _undoing(blamed: Blamed | None, since: float, account: Account) -> tuple[Cure, str, str] | None:
    """Return the action, the instruction and the command that undo a change, if its earlier state is known."""
    if blamed is None:
        return None
    resource, edit = blamed.resource, blamed.edit
    aliases = [name for name in resource.settings if name.endswith(".FunctionVersion")]
    # A function's setting reaches an alias only with a release, and only a rollback takes it back.
    release = release_of([resource], since, account) if aliases else None
    if blamed.change.kind == "deploy" or release:
        values, setter = {"value": resource.value("previousTaskDefinition")}, "taskDefinition"
        if aliases:
            values = {"value": resource.previous(aliases[0]) or "", "part": aliases[0].rpartition(".")[0]}
            setter = "FunctionVersion"
        command = _Values(resource, account, values).command(_setter(resource, setter)) if values["value"] else ""
        to = f" to {'version ' * bool(aliases)}{values['value']}" if values["value"] else ""
        return Cure(action="rollback", resource=resource.id), f"Roll back {resource.service}{to}.", command
    previous = resource.previous(edit.setting) if edit else None
    return _restoring(resource, edit.setting, previous, account) if edit and previous is not None else None


def _switching(
    signature: Signature, resource: Resource, account: Account, certainty: float
) -> tuple[Cure, str, str] | None:
    found = signature.switch and certainty >= PROBABLE and _restoring(resource, *signature.switch, account)
    return (found[0], _Values(resource, account, {}).text(signature.fix), found[2]) if found else None


def _restoring(resource: Resource, setting: str, previous: str, account: Account) -> tuple[Cure, str, str] | None:
    part, _, name = setting.rpartition(".") if setting.endswith("CapacityUnits") else ("", "", setting)
    template = _setter(resource, f"{'part.' * bool(part)}{name}{'' if previous else '.unset'}")
    if not template or previous == HIDDEN:
        return None
    values = {"part": part} | {name: previous, "value": previous}
    current = resource.settings.get(setting, "")
    cure = Cure(action="restore_setting", resource=resource.id, setting=setting, previous=previous, current=current)
    said = f"Set {setting} back to {previous}." if previous else f"Remove the setting {setting} again."
    return cure, said, _Values(resource, account, values).command(template)


def _setter(resource: Resource, setting: str) -> str:
    return signatures().setters.get(resource.kind, {}).get(setting, "")


class _Values:
    """Fills in the placeholders of a signature's texts."""

    def __init__(self, resource: Resource, account: Account, given: Mapping[str, str]) -> None:
        self._resource, self._account = resource, account
        self._given = {"name": resource.name, "id": resource.id, "label": resource.label, **given}

    def text(self, template: str) -> str:
        return "".join(text + (value or "unknown" if name else "") for text, name, value in self._pieces(template))

    def command(self, template: str) -> str:
        """Return a shell command in which each value is quoted, or an empty string if a value is unknown."""
        pieces = list(self._pieces(template))
        if not template or any(name and not value for _, name, value in pieces):
            return ""
        command = "".join(text + (shlex.quote(value) if name else "") for text, name, value in pieces)
        is_regional = re.match(r"aws (?!iam |health )", command)
        return f"{command} --region {self._account.state.region}" if is_regional else command

    def _pieces(self, template: str) -> Iterator[tuple[str, str | None, str]]:
        part, value = self._given.get("part", ""), self._account.value
        for text, name, _, _ in Formatter().parse(template):
            own = name and (value(self._resource, name, part) or value(self._resource, name))
            yield text, name, self._given.get(name or "", own or "")
